"""Refactorings of `plain_synod.py`, each a list of text replacements.

Those whose names start with `alone` have no clients: their proposers start by themselves.
"""

from pathlib import Path

BASE = (Path(__file__).parent / "plain_synod.py").read_text()
BUG = ("max(votes).value if votes else value", "value")
ACCEPTOR, PROPOSER = "class Acceptor(Node):\n", "class Proposer(Node):\n"
START_ACCEPTOR = "    def on_start(self):\n        self.env.process(self.listen())\n\n"
START_PROPOSER = "    def on_start(self):\n        self.env.process(self.serve())\n\n"
SPAWN = "self.env.process(self.serve())"
LISTEN = BASE[BASE.index("    def listen") : BASE.index("    def answer")]
SERVE = BASE[BASE.index("    def serve") : BASE.index("    def decide")]
DISPATCH = BASE[
    BASE.index("            if isinstance(message, Prepare)") : BASE.index(
        "\n    def handle_prepare"
    )
]
TAKE = "            _, request = yield self.receive(Request)\n"


def top(text):
    return (ACCEPTOR, f"{text}\n\n{ACCEPTOR}")


def function(variable):
    return "".join(line[4:] or "\n" for line in SERVE.splitlines(True)).replace("self", variable)


def delegate(attribute, method="serve"):
    body = SERVE.replace("self.", f"self.{attribute}.").replace("def serve", f"def {method}")
    text = (
        "class Front:\n"
        f"    def __init__(self, {attribute}):\n"
        f"        self.{attribute} = {attribute}\n\n"
        f"{body}"
    )
    return [(SERVE, ""), top(text), ("self.serve()", f"Front(self).{method}()")]


def decorator(wraps):
    return top(
        "import functools\n\n"
        "def logged(method):\n"
        f"{wraps}    def wrapper(*args):\n"
        "        return method(*args)\n"
        "    return wrapper\n"
    )


RUN_ACCEPTOR = [(START_ACCEPTOR, ""), ("def listen", "def run")]
RUN_PROPOSER = [(START_PROPOSER, ""), ("def serve", "def run")]
OWN_RUN = [
    ("self.listen()", "self.run()"),
    ("def listen", "def run"),
    ("self.serve()", "self.run()"),
    ("def serve", "def run"),
]
ASYNC_PROPOSER = [
    ("yield from", "await"),
    ("yield self.receive(R", "await self.receive(R"),
    ("yield self.receive(k", "await self.receive(k"),
    ("yield self.sleep", "await self.sleep"),
    ("def decide", "async def decide"),
    ("def ask", "async def ask"),
    ("def serve", "async def serve"),
]
HANDLER_ACCEPTOR = [(START_ACCEPTOR, ""), (LISTEN, ""), ("def answer", "def on_message")]
ANY_ACCEPTOR = [("receive(Prepare, Accept)", "receive()")]
STORE = [
    top("import simpy\n"),
    (
        SPAWN,
        (
            "self.queue = simpy.Store(self.env)\n"
            f"        {SPAWN}\n\n"
            "    def on_request(self, request):\n"
            "        self.queue.put(request)"
        ),
    ),
    (TAKE, "            request = yield self.queue.get()\n"),
]
ALONE = [
    (
        SERVE,
        (
            "    def serve(self):\n"
            "        yield self.sleep(0.01, 0.5)\n"
            "        yield from self.decide(self.name)\n\n"
        ),
    ),
    (", Request", ""),
]
SHARED = [("(Node):", "(Role):"), ("class Acceptor", "class Role(Node):\nBODY\n\nclass Acceptor")]
SHARED_START = [
    (START_ACCEPTOR, ""),
    (START_PROPOSER, ""),
    ("def listen", "def main"),
    ("def serve", "def main"),
    *SHARED,
    ("BODY", START_ACCEPTOR.replace("listen", "main")),
]
WAIT = [
    ("self.receive(", "self.wait("),
    *SHARED,
    (
        "BODY",
        (
            "    def wait(self, *kinds, timeout=None):\n"
            "        return self.receive(*kinds, timeout=timeout)\n"
        ),
    ),
]

REFACTORINGS = {
    "base": [],
    "function": [(SERVE, ""), top(function("node")), ("self.serve()", "serve(self)")],
    "function-p": [(SERVE, ""), top(function("p")), ("self.serve()", "serve(self)")],
    "module": [
        (SERVE, ""),
        top("import synod_front\n"),
        ("self.serve()", "synod_front.serve(self)"),
    ],
    "late-import": [
        (SERVE, ""),
        (SPAWN, "from synod_front import serve\n        self.env.process(serve(self))"),
    ],
    "mixin-first": [
        (SERVE, ""),
        top("class Serves:\n" + SERVE),
        (PROPOSER, "class Proposer(Serves, Node):\n"),
    ],
    "mixin-last": [
        (SERVE, ""),
        top("class Serves:\n" + SERVE),
        (PROPOSER, "class Proposer(Node, Serves):\n"),
    ],
    "base-class-start": SHARED_START,
    "base-class-wait": WAIT,
    "delegate-node": delegate("node"),
    "delegate-owner": delegate("owner"),
    "delegate-run": delegate("owner", "run"),
    "delegate-env": [
        *delegate("owner"),
        ("self.owner = owner", f"self.owner, self.env = owner, owner.env\n        {SPAWN}"),
        ("self.env.process(Front(self).serve())", "self.front = Front(self)"),
    ],
    "delegate-env-node": [
        *delegate("node"),
        ("self.node = node", f"self.node, self.env = node, node.env\n        {SPAWN}"),
        ("self.env.process(Front(self).serve())", "self.front = Front(self)"),
    ],
    "decorator": [
        decorator("    @functools.wraps(method)\n"),
        ("    def serve", "    @logged\n    def serve"),
        ("    def on_start", "    @logged\n    def on_start"),
    ],
    "decorator-bare": [
        decorator(""),
        ("    def serve", "    @logged\n    def serve"),
        ("    def on_start", "    @logged\n    def on_start"),
    ],
    "rename-self": [("self", "this")],
    "rename-ask-run": [("ask(", "run(")],
    "alias": [("Node, Request", "Node, Request as Call"), ("(Request)", "(Call)")],
    "alias-module": [
        ("from paxos_des import Node, Request", "import paxos_des as px"),
        ("(Request)", "(px.Request)"),
        ("(Node)", "(px.Node)"),
    ],
    "bound-methods": [
        (
            "    def serve(self):\n",
            "    def serve(self):\n        take, respond = self.receive, self.reply\n",
        ),
        ("self.receive(Request)", "take(Request)"),
        ("self.reply(request", "respond(request"),
    ],
    "isinstance": [
        (
            TAKE,
            (
                "            _, request = yield self.receive()\n"
                "            if not isinstance(request, Request):\n"
                "                continue\n"
            ),
        )
    ],
    "match": [
        (
            TAKE,
            (
                "            match (yield self.receive()):\n"
                "                case _, Request() as request:\n"
                "                    pass\n"
                "                case _:\n"
                "                    continue\n"
            ),
        )
    ],
    "receive-any": ANY_ACCEPTOR,
    "getattr": [
        (
            DISPATCH,
            (
                '            name = "handle_" + type(message).__name__.lower()\n'
                "            getattr(self, name)(sender, message)\n"
            ),
        )
    ],
    "class-table": [
        (DISPATCH, "            self.HANDLERS[type(message)](self, sender, message)\n"),
        (
            "\n\n" + PROPOSER,
            "\n    HANDLERS = {Prepare: handle_prepare, Accept: handle_accept}\n\n\n" + PROPOSER,
        ),
    ],
    "init": [
        ("    def on_start(self):\n", "    def __init__(self):\n        super().__init__()\n")
    ],
    "start-process": [("env.process", "start_process")],
    "async-process": [*ASYNC_PROPOSER, (SPAWN, "self.start_process(self.serve())")],
    "handler-acceptor": HANDLER_ACCEPTOR,
    "on-request": STORE,
    "on-request-run-acceptor": [*STORE, *RUN_ACCEPTOR],
    "on-request-run": [
        *STORE,
        (f"\n        {SPAWN}", ""),
        ("def on_start(self):\n        self.queue", "def __init__(self):\n        self.queue"),
        ("def serve", "def run"),
    ],
    "run-proposer": RUN_PROPOSER,
    "run-async": [*ASYNC_PROPOSER, *RUN_PROPOSER],
    "run-both": [*RUN_ACCEPTOR, *RUN_PROPOSER],
    "run-both-any": [*RUN_ACCEPTOR, *RUN_PROPOSER, *ANY_ACCEPTOR],
    "run-started": OWN_RUN,
    "run-started-in-init": [*OWN_RUN, ("def on_start", "def __init__")],
    "run-started-by-node": [
        *OWN_RUN,
        ("self.env.process(self.run())", "launch(self)"),
        top("def launch(node):\n    node.env.process(node.run())\n"),
    ],
    "run-started-by-role": [
        *OWN_RUN,
        ("self.env.process(self.run())", "launch(self)"),
        top("def launch(role):\n    role.env.process(role.run())\n"),
    ],
    "run-and-on-start": [
        ("    chosen = None\n\n", ""),
        (SPAWN, "self.chosen = None"),
        ("def serve", "def run"),
    ],
    "run-and-base-on-start": [
        ("    chosen = None\n\n", ""),
        *RUN_PROPOSER,
        (
            PROPOSER,
            (
                "class _State(Node):\n"
                "    def on_start(self):\n"
                "        self.chosen = None\n\n\n"
                "class Proposer(_State):\n"
            ),
        ),
    ],
    "run-and-on-message": [
        *HANDLER_ACCEPTOR,
        (ACCEPTOR, ACCEPTOR + "    def run(self):\n        yield self.sleep(1)\n\n"),
    ],
    "active-process": [
        *RUN_PROPOSER,
        ("            ballot = (", "            self.env.active_process\n            ballot = ("),
    ],
    "early-sleep": [
        (
            "            ballot = (",
            "            pause = self.sleep(0.1, 0.2)\n            ballot = (",
        ),
        ("yield self.sleep(0.01, 0.1)", "yield pause"),
    ],
    "early-sleep-run": [
        *RUN_PROPOSER,
        (
            "            ballot = (",
            "            pause = self.sleep(0.1, 0.2)\n            ballot = (",
        ),
        ("yield self.sleep(0.01, 0.1)", "yield pause"),
    ],
    "alone": ALONE,
    "alone-start-process": [*ALONE, ("env.process", "start_process")],
    "alone-run-proposer": [*ALONE, *RUN_PROPOSER],
    "alone-run-both-any": [*ALONE, *RUN_ACCEPTOR, *RUN_PROPOSER, *ANY_ACCEPTOR],
    "alone-run-started": [*ALONE, *OWN_RUN],
}


def write_synod(folder, edits):
    """Write the edited program, and return the name of its protocol."""
    text = BASE
    for old, new in edits:
        assert old in text, old
        text = text.replace(old, new)
    path = folder / ("buggy.py" if BUG in edits else "correct.py")
    path.write_text(text)
    (folder / "synod_front.py").write_text("from paxos_des import Request\n" + function("proposer"))
    return f"acceptor={path}:Acceptor,proposer={path}:Proposer"
