// Plays each scene of half-broken-stories.ts once. The times are simulated.
import { test } from 'tap'
import * as stories from './half-broken-stories.ts'

const { BREAKS, ROLES, SLOWDOWNS, allSlow, halfBroken, keepsPromise, onStage } = stories
type Name = keyof typeof BREAKS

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
    const outcome = await halfBroken(name, ROLES[index % ROLES.length]!, { seed: index })
    t.ok(keepsPromise(outcome), JSON.stringify(outcome))
    t.match([...new Set(outcome.verdicts)].join(), CAUSES[name] ?? /^$/)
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

test('controllers that freeze one after another are each replaced within 3 s', async t => {
  await onStage({ seed: 1 }, async stage => {
    const fromMs = stage.world.nowMs
    for (let round = 0; round < 4; round++) {
      const { controller } = stage
      controller.pause()
      await stage.world.run(4000)
      controller.resume()
      await stage.world.run(13_000)
    }
    t.ok(stage.longestGapMs(fromMs) <= 3000, `${stage.longestGapMs(fromMs)} ms`)
  })
})

test('a single node waits for its disk', async t => {
  t.strictSame(await allSlow('all disks hang for 20 s', { seed: 1, brokers: 1 }), [])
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

test("with Kafka's interval of heartbeats, a cut of a second degrades nobody", async t => {
  await onStage({ seed: 1, settings: { 'broker.heartbeat.interval.ms': 2000 } }, async stage => {
    const { world, followers } = stage
    // Each cut begins 250 ms later in the round of pings. A longer one could also take the SYN of the repeated ping,
    // which TCP sends again only after a second.
    for (let round = 0; round < 8; round++) {
      BREAKS['it is cut from one node'](stage, followers[0]!, followers[1]!)
      await world.run(1000)
      world.network.healAll()
      await world.run(3250)
    }
    t.strictSame(stage.verdicts, [])
  })
})

test('a node with a hung disk learns the new leaders, and a controller with one lets another lead', async t => {
  t.strictSame(await stories.controllerWithHungDisk({ seed: 1 }), stories.AS_IT_SHOULD)
})

test('a broker ends its leaderships although an earlier change of the metadata waits for its disk', async t => {
  t.equal(await stories.hungDuringCreation({ seed: 1 }), 0)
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
