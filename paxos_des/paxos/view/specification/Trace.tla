------------------------------- MODULE Trace -------------------------------
(***************************************************************************)
(* Accepts the run in Events.tla if every event in it is a step that       *)
(* MultiPaxos allows. Otherwise TLC reports a deadlock, or a violation of  *)
(* Agreement. In the last state that it prints, `next` is the event that   *)
(* is not allowed.                                                         *)
(*                                                                         *)
(* The method is from Cirstea, Kuppe, Loillier and Merz, "Validating       *)
(* Traces of Distributed Programs Against TLA+ Specifications", 2024.      *)
(***************************************************************************)
EXTENDS Events, MultiPaxos

VARIABLE next

\* Acceptor a sends a promise with a set of votes, perhaps late or again. If it has voted in ballot b
\* in the meantime, it may report this vote instead of an older one.
SendPromise(a, b, S, votes) ==
  S \subseteq {s \in Slot :
    LET Reports(mbal, mval) ==
          [type |-> "1b", acc |-> a, bal |-> b, mbal |-> mbal, mval |-> mval] \in msgs[s]
        reported == {m \in votes : m.slot = s}
    IN  IF reported = {}
        THEN Reports(-1, None)
        ELSE \A m \in reported : \/ Reports(m.bal, m.val)
                                 \/ m.bal = b /\ Voted(a, b, s, m.val)}

\* After a crash, acceptor a still has its promises and its last votes in all slots in S.
Recover(a, S, promises, votes) ==
  S \subseteq {s \in Slot :
    /\ \/ maxVBal[a][s] = -1
       \/ [slot |-> s, bal |-> maxVBal[a][s], val |-> maxVal[a][s]] \in votes
    /\ \/ maxBal[a][s] = maxVBal[a][s]
       \/ \E p \in promises : s \in p.slots /\ p.bal >= maxBal[a][s]}

TraceInit == Init /\ next = Event[1]

TraceNext ==
  \/ /\ \/ next.action = "Phase1a" /\ Phase1a(next.bal, next.slots)
        \/ next.action = "Phase1b" /\ Phase1b(next.node, next.bal, next.slots)
        \/ next.action = "Phase2a" /\ Phase2a(next.bal, next.slot, next.val, next.quorum)
        \/ next.action = "Phase2b" /\ Phase2b(next.node, next.bal, next.slot, next.val)
        \/ next.action = "Learn" /\ Learn(next.bal, next.slot, next.val, next.quorum)
        \/ /\ \/ /\ next.action = "SendPromise"
                 /\ SendPromise(next.node, next.bal, next.slots, next.votes)
              \/ next.action = "SendVote" /\ Voted(next.node, next.bal, next.slot, next.val)
              \/ next.action = "LearnFromPeer" /\ next.val \in learned[next.slot]
              \/ /\ next.action = "Recover"
                 /\ Recover(next.node, next.slots, next.promises, next.votes)
           /\ UNCHANGED vars
     /\ next' = Event[next.step + 1]
  \/ next.action = "End" /\ UNCHANGED <<vars, next>>

TraceSpec == TraceInit /\ [][TraceNext]_<<vars, next>>
=============================================================================
