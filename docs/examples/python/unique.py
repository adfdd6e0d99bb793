import coordkv


def request_build(page: str) -> None:
    client.set(f"/dirty/{page}", "", parents=True)
    client.push("builds", page)


def build(item: coordkv.Item) -> None:
    page = item.data.decode()
    with client.lock(f"build-{page}") as grant:
        if mark := client.get(f"/dirty/{page}"):
            print("building", page, flush=True)
            try:
                client.delete(mark.path, if_match=mark.etag, fence=grant)
            except coordkv.CoordError as error:
                if error.code != "bad_version":  # a newer request, whose item follows
                    raise


with coordkv.Client() as client:
    for _ in range(3):
        request_build("home")
    client.work("builds", build)
