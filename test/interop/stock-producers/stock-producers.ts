// Stock kafkajs loses no record of a resolved send when nodes crash, hang or restart, leaders move, or partitions are
// added. Each variant has its own cluster, and `--check NAME` runs one. The pauses are printed, and not checked.
import assert from 'node:assert/strict'
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { within } from '../../../clients/cluster/waiting.ts'
import { missingTool } from '../../missing-tools.ts'
import { NEWEST_RELEASE, programOf, RELEASES } from '../frame/cache.ts'
import { excuseGroupsAt, expectNoWarning, withRemote } from '../frame/health.ts'
import type { Checks, Suite } from '../frame/suite.ts'
import { type ClusterOptions, type Started, withCluster } from './cluster.ts'
import {
  ADDED_PARTITIONS,
  type ClusterEvent,
  GRACEFUL_RESTART,
  HANG,
  KILL,
  LEADER_MOVE,
  LONG_HANG,
  UPGRADE
} from './events.ts'
import { GROUP, StockGroup } from './group.ts'
import { addApplicationUser, expectReaderRefused } from './logins.ts'
import { ALL_KINDS, PLAIN_KINDS, StockProducers } from './producers.ts'
import { misreadIn, readStored, reorderedIn, tallyOf } from './stored.ts'

type Series = readonly [event: ClusterEvent, count: number]

interface Variant extends ClusterOptions {
  readonly name: string
  readonly events: readonly Series[]
}

/** The partitions are added first, so that the producers learn of them while they repeat a failed send. */
const FULL: readonly Series[] = [
  [ADDED_PARTITIONS, 1],
  [KILL, 30],
  [HANG, 4],
  [LONG_HANG, 1],
  [GRACEFUL_RESTART, 10],
  [LEADER_MOVE, 10]
]
const SHORT: readonly Series[] = [
  [ADDED_PARTITIONS, 1],
  [KILL, 3],
  [HANG, 1],
  [GRACEFUL_RESTART, 2],
  [LEADER_MOVE, 2]
]
const UPGRADE_THEN_KILLS: readonly Series[] = [
  [UPGRADE, 3],
  [KILL, 6]
]

const FAST_VARIANTS: readonly Variant[] = [{ name: 'three nodes', brokers: 3, events: SHORT }]
const VARIANTS: readonly Variant[] = [
  { name: 'three nodes', brokers: 3, events: FULL },
  { name: 'five nodes', brokers: 5, events: FULL },
  { name: 'upgrade', brokers: 3, events: UPGRADE_THEN_KILLS, firstProgram: programOf(RELEASES[NEWEST_RELEASE]) },
  { name: 'secured', brokers: 3, events: SHORT, isSecured: true }
]

const CONTROL = 'control: without the workarounds, a kill loses records'
const CONTROL_KILLS = 20
/** Each wait within a check has a limit of its own, which names what has stalled. */
const CHECK_LIMIT = { limitMs: 900_000 }
/** After a failed check, a client may wait for a node that is down. */
const STOP_MS = 10_000
const SHOWN = 20

export const stockProducers: Suite = {
  name: 'stock-producers',
  settings: {},
  async run({ kind, scratch, fast }, checks) {
    if (kind !== 'moldau') return checks.notApplicable('all', 'this suite starts its own brokers')
    for (const variant of (fast ? FAST_VARIANTS : VARIANTS).filter(each => checks.wants(each.name))) {
      if (variant.firstProgram !== undefined && !existsSync(variant.firstProgram)) {
        checks.skip(variant.name, missingTool('releases', '--build compiles them in a clone with its history'))
        continue
      }
      const directory = join(scratch, variant.name.replaceAll(' ', '-'))
      await withCluster(directory, variant, started => runVariant(variant, started, checks))
    }
    const standard = { brokers: 3, set: ['moldau.kafkajs.workarounds.enable=false'] }
    await checks.check(CONTROL, () => withCluster(join(scratch, 'control'), standard, expectLoss), CHECK_LIMIT)
  }
}

interface Run extends Started {
  readonly producers: StockProducers
  readonly group: StockGroup
  check(name: string, body: () => Promise<unknown>): Promise<boolean>
}

async function runVariant(variant: Variant, started: Started, checks: Checks): Promise<void> {
  const config = variant.isSecured ? await addApplicationUser(started) : started.client
  const run: Run = {
    ...started,
    producers: new StockProducers(config, ALL_KINDS),
    group: new StockGroup(config),
    check: (name, body) => checks.check(`${variant.name}: ${name}`, body, CHECK_LIMIT)
  }
  try {
    await run.group.start()
    await expectProgress(run)
    let upgradedMs = 0
    for (const [index, [event, count]] of variant.events.entries()) {
      const name = `all clients continue after ${event.name} (${count})`
      if (!(await run.check(name, () => repeat(run, event, count, index)))) return
      if (event === UPGRADE) upgradedMs = performance.now()
    }
    await run.producers.stop()
    await checkStored(run, upgradedMs)
    if (variant.isSecured) await run.check('a user who may only read cannot send', () => expectReaderRefused(run))
    // A crash every few seconds uses up the retries of kafkajs's consumer, and doctor reports its restarts.
    await withRemote(run.operator, remote => excuseGroupsAt(remote, [GROUP]))
    await run.check('doctor has no warning', () => expectNoWarning(run.operator))
  } finally {
    await within(STOP_MS, Promise.allSettled([run.producers.stop(), run.group.stop()]))
  }
}

/** The nodes take turns. Short series would all affect the same nodes if they began with the same turn. */
async function repeat(run: Run, event: ClusterEvent, count: number, firstTurn: number): Promise<void> {
  const { producers, group } = run
  producers.silences.begin()
  group.silences.begin()
  for (let turn = firstTurn; turn < firstTurn + count; turn++) {
    await event.run(run, nodeOf(run, turn), producers)
    await expectProgress(run)
  }
  const producerMs = Math.round(producers.silences.longestMs)
  const groupMs = Math.round(group.silences.longestMs)
  report([`${event.name}: longest pause of a producer ${producerMs} ms, of the consumer in a partition ${groupMs} ms`])
}

async function expectProgress({ producers, group }: Run): Promise<void> {
  await producers.expectProgress('all nodes run')
  await group.expectProgress()
}

/** The last release makes no promise, so the sends that began before `upgradedMs` are only counted. */
async function checkStored({ operator, producers, group, check }: Run, upgradedMs: number): Promise<void> {
  const stored = await withRemote(operator, readStored)
  const earlier = producers.sends.filter(each => each.beganMs < upgradedMs)
  const sends = producers.sends.filter(each => each.beganMs >= upgradedMs)
  if (earlier.length > 0) {
    report([`while nodes of ${NEWEST_RELEASE} ran:`, ...tallyOf(earlier, stored).lines, 'after the upgrade:'])
  }
  await check('every record of a resolved send is stored', async () => {
    const { lost, lines } = tallyOf(sends, stored)
    report(lines)
    assert.deepEqual(lost.slice(0, SHOWN), [])
  })
  await check('the producers have reached every partition', async () => {
    const unused = [...stored].filter(([, records]) => records.size === 0).map(([name]) => name)
    assert.deepEqual(unused, [])
  })
  await check('awaited sends keep the order of each key', async () => {
    assert.deepEqual(reorderedIn(sends, stored).slice(0, SHOWN), [])
  })
  await check('the group reads every stored record', async () => {
    await group.expectEndOf(stored)
    assert.deepEqual(misreadIn(group.consumed, stored).slice(0, SHOWN), [])
  })
}

/** Shows that the load and the kills provoke the loss, and that the comparison finds it. */
async function expectLoss(started: Started): Promise<void> {
  const producers = new StockProducers(started.client, PLAIN_KINDS)
  try {
    await producers.expectProgress('all nodes run')
    for (let turn = 0; turn < CONTROL_KILLS; turn++) {
      await KILL.run(started, nodeOf(started, turn), producers)
      // A send that resolves during the read may be missing from it.
      const sends = [...producers.sends]
      const { lost, lines } = tallyOf(sends, await withRemote(started.operator, readStored))
      if (lost.length > 0) return report([`after kill ${turn + 1}:`, ...lines])
    }
    assert.fail(`${CONTROL_KILLS} kills have lost nothing`)
  } finally {
    await within(STOP_MS, producers.stop())
  }
}

function nodeOf({ cluster: { layout } }: Started, turn: number): number {
  return layout[turn % layout.length]!.nodeId
}

function report(lines: readonly string[]): void {
  for (const line of lines) console.log(`        ${line}`)
}
