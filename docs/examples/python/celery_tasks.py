from celery import Celery, Task
from points import add_points

import coordkv

client = coordkv.Client()
app = Celery()  # reads CELERY_BROKER_URL


@app.task(bind=True, max_retries=20)
def add(task: Task, user: int) -> int:
    try:
        with client.lock(f"user-{user}", wait=5) as grant:
            return add_points(client, grant, user)
    except (coordkv.GrantLostError, coordkv.OutcomeUnknownError):
        raise  # a retry could add the points twice
    except coordkv.CoordError as error:  # usually lock_held, or an outage
        raise task.retry(exc=error, countdown=5) from error
