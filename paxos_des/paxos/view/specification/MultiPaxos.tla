----------------------------- MODULE MultiPaxos -----------------------------
(***************************************************************************)
(* The protocol that paxos_des simulates: a log with one instance of Paxos *)
(* for each slot.                                                          *)
(*                                                                         *)
(* Read it beside Lamport's Paxos.tla, which is in the folder              *)
(* specifications/Paxos of https://github.com/tlaplus/Examples. Variables, *)
(* messages and the actions Phase1a, Phase1b, Phase2a and Phase2b have the *)
(* same names and the same meaning. This is different:                     *)
(*                                                                         *)
(* - Phase 1 is for a set S of slots: one slot, or all from some slot on   *)
(*   (Lamport, "Paxos Made Simple", section 3).                            *)
(* - maxBal, maxVBal and maxVal are on the disk of an acceptor. Phase1b    *)
(*   and Phase2b happen when the promise or the vote is durable. Nobody    *)
(*   may count it before.                                                  *)
(* - The two phases may have different quorums (Howard, Malkhi and         *)
(*   Spiegelman, "Flexible Paxos", 2016).                                  *)
(* - Leaders learn what is chosen.                                         *)
(*                                                                         *)
(* msgs only grows: it holds each message that may be delivered, now or    *)
(* later, once or several times. So the loss, the duplication and the      *)
(* retransmission of a message change nothing, nor does a refusal.         *)
(***************************************************************************)
EXTENDS Integers

CONSTANTS Acceptor, Slot,
          Quorum1, Quorum2  \* the sets of acceptors that are quorums of phase 1 and 2

ASSUME \A Q1 \in Quorum1, Q2 \in Quorum2 : Q1 \cap Q2 # {}

Ballot == Nat
Value == STRING
None == "none"  \* stands for no value

VARIABLES maxBal,   \* the highest ballot that an acceptor has promised or voted in, by slot
          maxVBal,  \* the ballot of its last vote; -1 if there is none
          maxVal,   \* the value of its last vote
          msgs,     \* the messages of each slot
          learned   \* the values that leaders have learned in each slot

vars == <<maxBal, maxVBal, maxVal, msgs, learned>>

Init == /\ maxBal  = [a \in Acceptor |-> [s \in Slot |-> -1]]
        /\ maxVBal = [a \in Acceptor |-> [s \in Slot |-> -1]]
        /\ maxVal  = [a \in Acceptor |-> [s \in Slot |-> None]]
        /\ msgs    = [s \in Slot |-> {}]
        /\ learned = [s \in Slot |-> {}]

\* m is a function: m[s] is the message for slot s.
Send(m) == msgs' = [s \in Slot |-> IF s \in DOMAIN m THEN msgs[s] \cup {m[s]} ELSE msgs[s]]

(***************************************************************************)
(* A leader asks for promises in ballot b.                                 *)
(***************************************************************************)
Phase1a(b, S) == /\ Send([s \in S |-> [type |-> "1a", bal |-> b]])
                 /\ UNCHANGED <<maxBal, maxVBal, maxVal, learned>>

(***************************************************************************)
(* Acceptor a promises not to vote below ballot b, and reports its votes.  *)
(***************************************************************************)
Phase1b(a, b, S) ==
  /\ S \subseteq {s \in Slot : [type |-> "1a", bal |-> b] \in msgs[s] /\ b >= maxBal[a][s]}
  /\ maxBal' = [maxBal EXCEPT ![a] = [s \in Slot |-> IF s \in S THEN b ELSE maxBal[a][s]]]
  /\ Send([s \in S |-> [type |-> "1b", acc |-> a, bal |-> b,
                        mbal |-> maxVBal[a][s], mval |-> maxVal[a][s]]])
  /\ UNCHANGED <<maxVBal, maxVal, learned>>

(***************************************************************************)
(* A leader that has a promise of ballot b from each acceptor in Q asks    *)
(* for votes for v in slot s. If these promises report votes, v is the     *)
(* value of the highest one. No other value is proposed in this ballot.    *)
(***************************************************************************)
Phase2a(b, s, v, Q) ==
  /\ \A m \in msgs[s] : m.type = "2a" /\ m.bal = b => m.val = v
  /\ Q \in Quorum1
  /\ LET Q1b  == {m \in msgs[s] : m.type = "1b" /\ m.bal = b /\ m.acc \in Q}
         Q1bv == {m \in Q1b : m.mbal >= 0}
     IN  /\ \A a \in Q : \E m \in Q1b : m.acc = a
         /\ \/ Q1bv = {}
            \/ \E m \in Q1bv : m.mval = v /\ \A n \in Q1bv : m.mbal >= n.mbal
  /\ Send([t \in {s} |-> [type |-> "2a", bal |-> b, val |-> v]])
  /\ UNCHANGED <<maxBal, maxVBal, maxVal, learned>>

(***************************************************************************)
(* Acceptor a votes for v, unless it has promised a higher ballot.         *)
(***************************************************************************)
Voted(a, b, s, v) == [type |-> "2b", acc |-> a, bal |-> b, val |-> v] \in msgs[s]

Phase2b(a, b, s, v) ==
  /\ [type |-> "2a", bal |-> b, val |-> v] \in msgs[s]
  /\ b >= maxBal[a][s]
  /\ maxBal'  = [maxBal  EXCEPT ![a][s] = b]
  /\ maxVBal' = [maxVBal EXCEPT ![a][s] = b]
  /\ maxVal'  = [maxVal  EXCEPT ![a][s] = v]
  /\ Send([t \in {s} |-> [type |-> "2b", acc |-> a, bal |-> b, val |-> v]])
  /\ UNCHANGED learned

(***************************************************************************)
(* A leader learns v: each acceptor in Q has voted for it in ballot b.     *)
(***************************************************************************)
Learn(b, s, v, Q) == /\ Q \in Quorum2
                     /\ \A a \in Q : Voted(a, b, s, v)
                     /\ learned' = [learned EXCEPT ![s] = @ \cup {v}]
                     /\ UNCHANGED <<maxBal, maxVBal, maxVal, msgs>>

Next == \E b \in Ballot, S \in SUBSET Slot :
          \/ Phase1a(b, S)
          \/ \E a \in Acceptor : Phase1b(a, b, S)
          \/ \E s \in S, v \in Value :
               \/ \E Q \in Quorum1 : Phase2a(b, s, v, Q)
               \/ \E a \in Acceptor : Phase2b(a, b, s, v)
               \/ \E Q \in Quorum2 : Learn(b, s, v, Q)

Spec == Init /\ [][Next]_vars

Agreement == \A s \in Slot : \A v, w \in learned[s] : v = w

THEOREM Spec => []Agreement
=============================================================================
