// Plays the scenes of half-broken-stories.ts with the program as it is, and again without the rule that each needs. The
// times are simulated.
import { type Test, test } from 'tap'
import { longOnly } from '../../form.ts'
import { one, type Plant } from '../plants/planted.ts'
import * as stories from './half-broken-stories.ts'
import { storiesWithBug } from './stories-with-bug.ts'

const { BREAKS, ROLES, SLOWDOWNS, allSlow, halfBroken, onStage } = stories
type Name = keyof typeof BREAKS
type Role = (typeof ROLES)[number]

const withBug = (t: Test, changes: Plant['changes']) =>
  storiesWithBug<typeof stories>(t, 'half-broken-stories', changes)

const keepsPromise = ({ longestGapMs, longestLateSendMs, isSteady }: stories.Outcome): boolean =>
  longestGapMs <= 3000 && longestLateSendMs <= 50 && isSteady

/** The causes that the controller may find. Null if the broken link carries no records. */
const CAUSES: Readonly<Record<Name, RegExp | null>> = {
  'its disk hangs': /^it disk-hangs$/,
  'its syncs take 200 ms': /^it disk-slow$/,
  'its process is frozen': /^it silent$/,
  'its machine vanishes': /^it silent$/,
  'no broker reaches its port': /^it unreachable$/,
  'no node reaches any of its ports': /^it (unreachable|cut-off|silent)$/,
  'one broker cannot reach its port': /^it unreachable$/,
  'it reaches no other node': /^it cut-off$/,
  'it reaches no controller': null,
  'its data does not reach one node': /^(it|the other) (cut-off|unreachable)$/,
  'no data of other nodes reaches it': /^it silent$/,
  'it is cut from one node': /^(it|the other) (cut-off|unreachable)$/,
  'its links are slow': /^it slow$/,
  'its link to one node is slow': /^(it|the other) slow$/,
  'its process is starved': /^it slow$/
}

for (const [index, name] of (Object.keys(BREAKS) as Name[]).entries()) {
  test(`every partition takes writes within 3 s, and quickly within 15 s, if for good ${name}`, async t => {
    const hasOtherEnd = BREAKS[name].length === 3
    for (const [at, role] of ROLES.slice(0, hasOtherEnd ? 3 : 2).entries()) {
      const outcome = await halfBroken(name, role, { seed: index + at })
      t.ok(keepsPromise(outcome), `${role}: ${JSON.stringify(outcome)}`)
      t.match([...new Set(outcome.verdicts)].join(), CAUSES[name] ?? /^$/)
    }
  })
}

for (const [seed, name] of (Object.keys(SLOWDOWNS) as (keyof typeof SLOWDOWNS)[]).entries()) {
  test(`no leader moves and no in-sync set changes if ${name}`, async t => {
    t.strictSame(await allSlow(name, { seed }), [])
  })
}

test('a node that comes and goes waits longer each time', async t => {
  t.strictSame(await stories.comesAndGoes({ seed: 1 }), [5, 10, 20, 40])
})

test('a single node waits for its disk', async t => {
  t.strictSame(await allSlow('all disks hang for 20 s', { seed: 1, brokers: 1 }), [])
})

test('one of five nodes is found as well', longOnly, async t => {
  for (const name of ['its disk hangs', 'it is cut from one node'] as const) {
    const outcome = await halfBroken(name, 'a node, towards the controller', { seed: 1, brokers: 5 })
    t.ok(keepsPromise(outcome), JSON.stringify(outcome))
  }
})

test('time-outs that an operator has set keep their meaning', async t => {
  const gapWith = async (name: Name, key: string, ms: number): Promise<number> => {
    const { longestGapMs } = await halfBroken(name, 'a node, towards a third', { seed: 1, settings: { [key]: ms } })
    return longestGapMs
  }
  t.ok((await gapWith('its process is frozen', 'broker.session.timeout.ms', 9000)) > 8400)
  t.ok((await gapWith('its disk hangs', 'replica.lag.time.max.ms', 8000)) > 8000)
  t.ok((await gapWith('its disk hangs', 'moldau.progress.timeout.ms', 0)) > 30_000)
})

test('a node with a hung disk learns the new leaders, and a controller with one lets another lead', async t => {
  t.strictSame(await stories.controllerWithHungDisk({ seed: 1 }), stories.AS_IT_SHOULD)
})

test('the followers of an unreachable leader take over even after it has removed them', async t => {
  const settings = { 'replica.lag.time.max.ms': 600, 'replica.fetch.wait.max.ms': 100 }
  const outcome = await halfBroken('no broker reaches its port', 'the controller', { seed: 1, settings })
  t.ok(keepsPromise(outcome), JSON.stringify(outcome))
})

test('with min.insync.replicas 3, a hung disk stays in the in-sync sets until its lag has passed', async t => {
  await onStage({ seed: 1, settings: { 'min.insync.replicas': 3 } }, async stage => {
    const [node] = stage.followers
    BREAKS['its disk hangs'](stage, node!)
    await stage.world.run(20_000)
    t.strictSame(
      stage.partitions().map(({ isr, leader }) => [isr.length, leader === node!.id]),
      Array(3).fill([3, false])
    )
  })
})

test('an overload in which each election causes the next ends, but not with a fixed fetch timeout', async t => {
  t.ok((await stories.electionsInOverload({ seed: 1 })) <= 4)
  const settings = { 'controller.quorum.fetch.timeout.ms': 2000 }
  t.ok((await stories.electionsInOverload({ seed: 1, settings })) > 20)
})

const CAUSES_FILE = 'replication/controller/health/causes.js'
const OTHER: Role = 'a node, towards a third'

const UNDONE: readonly (readonly [what: string, changes: Plant['changes'], name: Name, role: Role])[] = [
  ['probes of the disk', one('broker/health/health.js', 'void probe.run()', ''), 'its disk hangs', OTHER],
  ['pings', one('broker/health/health.js', 'void pinger.run(', 'void ('), 'no broker reaches its port', OTHER],
  ['the wait for pings', one(CAUSES_FILE, 'link.overdueMs', '0'), 'it reaches no other node', OTHER],
  [
    'the verdict on leaders',
    one('replication/leader.js', 'leader.degraded = input.degraded', ''),
    'its syncs take 200 ms',
    OTHER
  ]
]

for (const [what, changes, name, role] of UNDONE) {
  test(`without ${what}, the promise is broken if ${name}`, longOnly, async t => {
    const planted = await withBug(t, changes)
    t.notOk(keepsPromise(await planted.halfBroken(name, role, { seed: 1 })))
  })
}

test(
  'without the comparison of nodes, or contact during slow syncs, leaders move when all are slow',
  longOnly,
  async t => {
    const uncompared = await withBug(t, [
      ...one(CAUSES_FILE, 'HANG_FACTOR = 4', 'HANG_FACTOR = 0'),
      ...one(CAUSES_FILE, 'SLOW_FACTOR = 5', 'SLOW_FACTOR = 0')
    ])
    t.strictNotSame(await uncompared.allSlow('all syncs take 200 ms', { seed: 1 }), [])
    const silent = await withBug(t, one('broker/quorum/follower.js', 'await this.#keepContact(following, link)', ''))
    t.strictNotSame(await silent.allSlow('all syncs take 4 s', { seed: 1 }), [])
  }
)

test('without reading ahead, a node with a hung disk keeps naming itself as the leader', longOnly, async t => {
  const planted = await withBug(t, one('broker/quorum/metadata-log.js', 'this.#readAhead.start()', 'void 0'))
  t.strictNotSame(await planted.controllerWithHungDisk({ seed: 1 }), stories.AS_IT_SHOULD)
})
