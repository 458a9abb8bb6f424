"""Says which code belongs to a protocol, so that steps show its lines."""

from types import CodeType, FrameType

from paxos_des.report.steps.statements import Function, function_of
from paxos_des.scenario.user_code import homes_of, user_modules
from paxos_des.support.installed import is_installed


class ProtocolCode:
    """The user's files, the installed packages that define a protocol, and some `folders`."""

    def __init__(self, protocol: str, folders: tuple[str, ...]) -> None:
        self._known, self._folders = user_modules(protocol), folders
        self._packages = {home.partition(".")[0] for home in homes_of(protocol)}
        self._files: dict[str, bool] = {}
        self._functions: dict[int, tuple[Function | None, CodeType]] = {}  # the code keeps its id

    def has(self, frame: FrameType) -> bool:
        file = frame.f_code.co_filename
        if file not in self._files:
            package = str(frame.f_globals.get("__name__")).partition(".")[0]
            is_own = file in self._known or package in self._packages or not is_installed(file)
            is_of_python = file.startswith("<frozen ")
            self._files[file] = (is_own and not is_of_python) or file.startswith(self._folders)
        return self._files[file]

    def function(self, frame: FrameType) -> Function | None:
        code = frame.f_code
        if id(code) not in self._functions:
            self._functions[id(code)] = function_of(code, frame.f_globals), code
        return self._functions[id(code)][0]
