from unittest import mock

from coordkv._transport import Transport

from .fake import FakeCluster


class InstancesTest(FakeCluster):
    def test_warning_counts_only_while_none_is_passing(self):
        exchange = self.patch(mock.patch.object(Transport, "_exchange"))
        for statuses, want in [
            (["warning", "passing", "critical"], ["passing"]),
            (["critical", "warning"], ["warning"]),
            (["critical"], []),
        ]:
            found = [{"id": s, "address": "h", "port": 1, "status": s} for s in statuses]
            exchange.return_value = {"instances": found}
            self.assertEqual([i.id for i in self.client.instances("web", tags=["v1"])], want)
            self.assertEqual(exchange.call_args.args[1].target, "/v1/services/web?tag=v1")
