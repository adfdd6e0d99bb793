import freezegun
import pytest
from points import add_points

import coordkv

freezegun.configure(extend_ignore_list=["coordkv"])


def test_broken_lock_adds_nothing(client: coordkv.Client) -> None:
    with pytest.raises(coordkv.GrantLostError), client.lock("user-7") as grant:
        client.request("DELETE", "/v1/locks/user-7", query={"force": True, "token": grant.token})
        add_points(client, grant, 7)
    assert client.get("/points/7") is None


def test_points_outlast_the_year(client: coordkv.Client) -> None:
    with freezegun.freeze_time("2030-12-31") as clock, client.lock("user-7") as grant:
        add_points(client, grant, 7)
        clock.move_to("2031-01-01")
        assert add_points(client, grant, 7) == 2
