"""A machine that is suspended and wakes again, as one program sees it (api/programs/sleeping_clock.cpp)."""

from pathlib import Path

from stack import program


class SleepingClock:
    """Put `prefix` before the program, and `without` before commands that it starts."""

    without = ("env", "-u", "LD_PRELOAD")

    def __init__(self, file: Path) -> None:
        self.file = file
        library = file.with_name(f"{file.name}.so")  # LD_PRELOAD cannot name a path with a space
        library.symlink_to(program("sleeping_clock.so"))
        self.prefix = ("env", f"LD_PRELOAD={library}", f"CONCORDAT_TEST_SLEPT={file}")

    def wake_after(self, seconds: int) -> None:
        with open(self.file, "ab") as slept:
            slept.write(bytes(seconds))
