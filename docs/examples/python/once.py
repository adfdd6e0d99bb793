import coordkv


def back_up(run: coordkv.Run) -> None:
    for table in ("orders", "customers"):
        run.check()
        print("backing up", table)


with coordkv.Client() as client:
    if not client.once("backup", back_up, every=23 * 3600):
        print("nothing to do")
