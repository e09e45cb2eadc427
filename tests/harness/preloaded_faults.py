"""Faults of one broker's name server and disk that need no privileges."""

import subprocess
from pathlib import Path


class Faults:
    """Start the broker with `environment`, and for disk faults with io.uring.enable=false."""

    def __init__(self, folder: Path):
        self.folder = folder
        library, source = folder / "faults.so", Path(__file__).with_suffix(".c")
        subprocess.run(
            ["cc", "-D_GNU_SOURCE", "-shared", "-fPIC", "-o", library, source], check=True
        )
        self.environment = {"LD_PRELOAD": str(library), "FAULTS": str(folder)}

    def set(self, name: str, value: str) -> None:
        """`dns` is the address of all *.test names, `fsync` a delay in ms. Both can be "hang".

        So can `cold-disk`, for each path that contains "/cold-disk", and `loop`, for the event
        loop that receives a request with the client id "stuck-loop".
        """
        link = self.folder / "new"
        link.symlink_to(value)
        link.replace(self.folder / name)
