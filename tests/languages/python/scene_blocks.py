"""The actions of the comparing suite. For a blocking store the coroutines never suspend."""

import asyncio
import contextlib
import contextvars
import urllib.request
from concurrent.futures import ThreadPoolExecutor

from asgiref.sync import async_to_sync, sync_to_async
from concordat_sdk import current_branch
from concordat_sdk.locks import AsyncLocks, Locks
from concordat_sdk.store import resolved, run
from django.db import transaction
from scene_groups import entered

ACTIONS = ("block", "second", "savepoint", "read", "write", "parallel", "bypass", "locked", "fenced", "once")
ACTIONS += ("callback", "task")

last = contextvars.ContextVar("last", default="")


class Blocks:
    """`tx` is the handle of the enclosing block or function, or None."""

    def __init__(self, scenes, name, coordinators):
        self.application, self.service, self.perform_all = scenes.application, scenes.service, scenes.perform_all
        self.detach = scenes.detach
        self.locks = (AsyncLocks if self.application.is_async else Locks)(coordinators, owner=name, ttl=60)

    async def before_handler(self, headers):
        """The library wraps all middleware of the application, so this is the place of a loader."""
        if "X-Load" in headers:
            await self.read(None, headers["X-Load"])
        if "X-Audit" in headers:
            await self.write(None, headers["X-Audit"])

    async def callback(self, _tx, text, url):
        def hook():
            done = self.perform_all(None, [["write", text], ["call", "POST", url, []]])
            return done if self.application.is_async else run(done)

        if hasattr(self.application, "alias"):
            transaction.on_commit(hook, using=self.application.alias)
        else:
            current_branch().after_commit(hook)

    async def task(self, _tx, url, text):
        def fetch():
            urllib.request.build_opener(urllib.request.ProxyHandler({})).open(url).close()

        async def work():
            await resolved(asyncio.to_thread(fetch) if self.application.is_async else fetch())
            with contextlib.suppress(Exception):
                is_django = hasattr(self.application, "alias")  # a thread must close its connection there
                await resolved(self.application.request(text) if is_django else self.write(None, text))

        self.detach(work())

    async def block(self, tx, level, *actions):
        async with entered(self.application.block(self.service, tx, level)) as inner:
            return await self.perform_all(inner, actions)

    def second(self, _tx, level, *actions):
        return self.block(None, level, *actions)

    async def savepoint(self, tx, *actions):
        async with entered(self.application.savepoint(tx)):
            return await self.perform_all(tx, actions)

    async def read(self, tx, text):
        last.set(await self.query(tx, text))
        return last.get()

    async def write(self, tx, text):
        await self.query(tx, text)

    async def query(self, tx, text):
        async with entered(contextlib.nullcontext(tx) if tx else self.application.autocommit(self.service)) as handle:
            return await resolved(self.application.value(handle, text.replace("$last", last.get())))

    async def bypass(self, _tx, text):
        async with entered(self.application.apart()) as handle:
            return await resolved(self.application.value(handle, text))

    async def parallel(self, tx, *actions):
        def perform(action):
            return run(self.perform_all(tx, [action]))

        async def gather(start):
            for result in await asyncio.gather(*map(start, actions), return_exceptions=True):
                if isinstance(result, Exception):
                    raise result

        if self.application.is_async:
            await gather(lambda action: self.perform_all(tx, [action]))
        elif hasattr(self.application, "alias"):  # the tasks of an asynchronous view in Django
            async_to_sync(gather)(sync_to_async(perform))
        else:
            with ThreadPoolExecutor(len(actions)) as threads:
                for done in [threads.submit(contextvars.copy_context().run, perform, one) for one in actions]:
                    done.result()

    async def locked(self, tx, name, *actions):
        async with entered(self.locks.hold(name, wait=60)):
            return await self.perform_all(tx, actions)

    async def fenced(self, tx, name, *actions):
        async with (
            entered(self.locks.hold(name, wait=60)) as lock,
            entered(self.application.block(self.service, tx, None)) as inner,
        ):
            await resolved(self.service.fence(inner, name, lock.token))
            return await self.perform_all(inner, actions)

    async def once(self, tx, name, key, *actions):
        def work(_lock):
            done = self.perform_all(tx, actions)
            return done if self.application.is_async else run(done)

        return "ran" if await resolved(self.locks.once(name, key, work, wait=60)) else "skipped"
