"""Steps of backup, restore and copy."""

import contextlib
import json
import time
from random import Random

from harness.copies import at
from harness.damage import flip
from harness.env import BINARY
from harness.node import Node

from .backup_checker import Backup, Goal
from .checker import check_machine, deliveries
from .copy_checker import Standby
from .deployment import Site, new_cluster, supports
from .drawing import check, drawn, finish, step, take
from .record import CONSUMED, KEPT


def is_first(site: Site) -> bool:
    return not site.is_restored


def restore_options(node: Node) -> list[str]:
    """A restore needs segments that fit batches of the default size."""
    return [*(f"--{name}={node.options[name]}" for name in ("cluster-id", "node-id", "data-dir", "shards")),
            "--segment-bytes=5MiB"]


@step(3)
def copy(site: Site, random: Random) -> None:
    site.part(Standby).copy_and_check()


@step()
def start_copy_follower(site: Site, random: Random) -> None:
    """It runs through the next steps, until copy() kills it."""
    site.part(Standby).follow()


@step(0.5)
def kill_standby(site: Site, random: Random) -> None:
    standby = site.part(Standby)
    standby.follow()
    with site.traffic():
        standby.cluster.nodes[1].kill()
    standby.cluster.start()


@step()
def trim_standby(site: Site, random: Random) -> None:
    standby = site.part(Standby)
    standby.copy_and_check()
    for log in random.sample(site.record.living(), 2):
        site.run("trim", *at(standby.cluster), "--tls-dir", standby.operator, "--timeout-ms=60000",
                 "--force", "--group", log.group, "--first", standby.places[log.group].target_index)


@step(3)
def backup(site: Site, random: Random) -> None:
    compresses = random.random() < 0.5 and supports("backup", "--compress")
    site.part(Backup).run_and_check(*["--compress=zstd"] * compresses)


@step(0.5)
def kill_backup(site: Site, random: Random) -> None:
    store, output = site.part(Backup), site.directory / "backup.log"
    follows = random.random() < 0.5 and supports("backup", "--follow")
    with site.traffic():
        command = store.command("--bytes-per-s=64KiB", "--part-bytes=4KiB", *["--follow"] * follows)
        run = site.spawn([BINARY, *command], output, output)
        time.sleep(random.uniform(0, 0.3))  # the kill may come at any point of the run
        run.kill()
        run.wait()
    store.ended_ns, store.was_killed = time.time_ns(), True


@step(0.5, when=lambda site: supports("backup", "--keep-runs"))
def expire_backup(site: Site, random: Random) -> None:
    site.part(Backup).expire_earlier_runs()


def draw_goal(site: Site, random: Random) -> Goal:
    kind, log = random.choice(["end", "time", "time", "index"]), random.choice(site.record.living())
    store, fraction = site.part(Backup), random.random()
    moments = [moment for moment in site.record.moments if moment.time_ns > store.expired_ns]
    saved = [entry for entry in log.entries if entry in store.saved]
    if kind == "index" and saved:
        return Goal(index=(log.group, saved[int(fraction * len(saved))].index))
    return Goal(moment=moments[int(fraction * len(moments))] if kind == "time" and moments else None)


@step(when=is_first)
def check_restore_points(site: Site, random: Random) -> None:
    store = site.part(Backup)
    store.run_and_check()
    for _ in range(6):
        store.plan_and_check(draw_goal(site, random))
    if supports("backup", "--list"):
        store.check_list()
        site.run("backup", "verify", store.directory)


@step(0.5, when=lambda site: supports("backup", "--with-users"))
def restore_users(site: Site, random: Random) -> None:
    """A later call continues the directory, so it must drop the users that were removed since."""
    def users(*login: object) -> list[dict[str, object]]:
        return json.loads(site.run("user", "list", "--json", *login).text)["users"]
    directory = site.directory / "backup-with-users"
    site.ask("backup", directory, f"--only={KEPT}")
    cluster, tls = new_cluster(site.case, f"users{len(site.case.clusters)}", 1)
    with contextlib.closing(cluster):
        site.run("restore", directory, *restore_options(cluster.nodes[1]))
        restored = users(*at(cluster.start()), "--tls-dir", tls / "user-operator", "--timeout-ms=60000")
    assert restored == users(*site.login("operator")), f"the restored users are {restored}"


@step(0.3, when=is_first)
def restore(site: Site, random: Random) -> None:
    site.part(Backup).run_and_check()
    restore_and_work(site, random, draw_goal(site, random))


@step(0.6, when=is_first)
def damage_backup(site: Site, random: Random) -> None:
    """One wrong bit costs the later entries of one group. The step ends as an operator brings the file back."""
    store, intact = site.part(Backup), site.record.moments[-1]
    store.run_and_check()
    store.damage = (KEPT, store.began.time_ns)
    entry = site.append(KEPT)
    store.run_and_check()
    part, = (part for part in store.directory.glob("*.part") if entry.data.encode() in part.read_bytes())
    offset = part.read_bytes().index(entry.data.encode())
    flip(part, offset)
    store.plan_and_check(Goal(moment=intact))
    assert store.plan_and_check(Goal()).status != 0, f"restore does not find the damage in {entry}"
    if random.random() < 0.3:
        restore_and_work(site, random, Goal())
    flip(part, offset)
    store.damage = None


def restore_and_work(site: Site, random: Random, goal: Goal) -> None:
    store = site.part(Backup)
    plan = store.plan_and_check(goal)
    site.tell(f"restores with {plan.options}")
    size = random.choice([3] if site.has_kafka or site.store_options else [1, 1, 3])  # the node with the replica has no listener
    with Site(site.case, plan.record, size, site.store, is_restored=True) as new:
        shards = random.choice([1, 2])
        for node in new.nodes():
            node.options["shards"] = shards
            site.run("restore", store.directory, *restore_options(node), *plan.options, check=plan.status)
        new.start(random)
        check(new)
        check_machine(new)
        if plan.keeps_offsets:
            until_ns = goal.moment.time_ns if goal.moment else store.ended_ns
            for group in CONSUMED:
                ends = [batch["entries"][-1][0] for batch in deliveries(site, group) if batch["time_ns"] < until_ns]
                restored = [entry.index for entry in plan.record.logs[group].entries]
                new.consumed_before[group] = min(max(ends, default=0), max(restored, default=0))
        else:
            new.operator.forget("mail")
        new.start_consumer()
        for log in new.record.living():
            new.send(log.group, 2)
        new.settle()
        for part in site.parts():
            if hasattr(part, "check_restored"):
                part.check_restored(new, goal, plan)
        check(new)
        take(new, random, drawn(new, random, site.steps_after_restore))
        finish(new)
