"""The modules that this package and its dependencies import, in any command and Python version."""

_NAMES = """
PIL annotationlib argparse array ast asyncio attr base64 bdb binascii bisect bz2 calendar click
cloudpickle cmath cmd code codeop collections colorama colorsys compression concurrent configparser
contextlib contextvars copy copyreg csv ctypes curses cycler dask dataclasses dateutil datetime
decimal difflib dis distributed email encodings enum fcntl filecmp fileinput filelock fnmatch
fontTools fractions functools getpass gettext glob greenlet grp gzip hashlib heapq hmac html http
hypothesis importlib iniconfig inspect ipaddress jinja2 json keyword kiwisolver linecache locale
locket logging lzma markupsafe math matplotlib mimetypes mmap mpl_toolkits msgpack msgspec
multiprocessing numbers numpy opcode operator packaging pandas pathlib paxos_des pdb pickle pkgutil
platform plistlib pluggy pprint psutil py pyarrow pydoc pyexpat pygments pyparsing pytest pytz queue
quopri random re reprlib resource rich runpy scipy secrets select selectors shlex shutil signal
simpy six socket socketserver sortedcontainers sqlite3 ssl string stringprep struct subprocess
sysconfig tarfile tblib tempfile termios textwrap threading timeit tlz token tokenize tomllib toolz
tornado traceback tracemalloc types typing typing_extensions tzdata unicodedata unittest urllib
uuid warnings weakref xml yaml zict zipfile zlib zoneinfo
"""
DEPENDENCIES = frozenset(_NAMES.split())
"""Many are imported only on first use. A test keeps this list complete."""
