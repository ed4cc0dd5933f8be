"""What is computed in the background while people wait."""

from __future__ import annotations

from threading import Event

from shared.runtime.background_tasks import BackgroundTask, BackgroundTasks


def test_a_page_is_made_from_a_task_that_does_not_change_meanwhile() -> None:
    tasks, may_end = BackgroundTasks[BackgroundTask]("test", keep=1, at_a_time=1), Event()

    def request(wait_s: float = 0) -> BackgroundTask:
        return tasks.request("key", BackgroundTask, lambda _: may_end.wait(), wait_s=wait_s)

    first = request()
    may_end.set()
    assert request(wait_s=60).is_done
    assert not first.is_done


def test_what_has_failed_says_why_and_begins_anew() -> None:
    tasks = BackgroundTasks[BackgroundTask]("test", keep=1, at_a_time=1)
    answers = iter([ZeroDivisionError("no total"), None])

    def work(_task: BackgroundTask) -> None:
        if error := next(answers):
            raise error

    problems = [tasks.request("key", BackgroundTask, work, wait_s=60).problem for _ in range(2)]
    assert problems == ["no total", ""]
