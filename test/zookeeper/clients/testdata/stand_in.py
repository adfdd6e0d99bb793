"""A pytest plugin that runs kazoo's own tests on the servers of kazoo_test.go, in the order that it chooses.

Each side sends one JSON value a line: this side on file descriptor 3, the other one on 4.
"""
import faulthandler
import json
import os

from kazoo.testing import harness

questions, answers = os.fdopen(3, "w"), os.fdopen(4)


def ask(**question):
    print(json.dumps(question), file=questions, flush=True)
    return json.loads(answers.readline())


class Server:
    running = True  # kazoo_test.go starts all before each test

    def __init__(self, index, address):
        self.index, self.address = index, address

    def run(self):
        ask(op="run", server=self.index)

    def stop(self):
        ask(op="stop", server=self.index)


cluster = [Server(*each) for each in enumerate(os.environ["SERVERS"].split(","))]
harness.get_global_cluster = lambda: cluster
reports = []


def pytest_runtest_logreport(report):
    reports.append(report)


def pytest_collectreport(report):
    if report.failed:
        raise ImportError(report.longreprtext)


def pytest_runtestloop(session):
    items = {item.nodeid: item for item in session.items}
    name = ask(op="begin", tests=list(items))
    while name:
        reports.clear()
        faulthandler.dump_traceback_later(90, exit=True, file=5)
        session.config.hook.pytest_runtest_protocol(item=items[name], nextitem=None)
        worst = min(reports, key=lambda r: ["failed", "skipped", "passed"].index(r.outcome))
        name = ask(op="result", outcome=worst.outcome, text=worst.longreprtext)
    os._exit(0)  # some tests leave threads behind
