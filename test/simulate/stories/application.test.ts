// What ordinary clients see of a broker that they reach, while the other nodes do not. The times are simulated.
import { test } from 'tap'
import { seenByApplication } from './application-stories.ts'
import { onStage } from './half-broken-stories.ts'

for (const name of ['no data of other nodes reaches it', 'it reaches no controller'] as const) {
  test(`producers and a kafkajs group leave their broker if ${name}`, async t => {
    const seen = await seenByApplication({ seed: 1, name, isCoordinator: true, seconds: 20 })
    t.ok(seen.producerMs <= 3000 && seen.kafkajsConsumerMs <= 10_000, JSON.stringify(seen))
  })
}

test('a kafkajs producer waits at an isolated broker, and loses nothing if the cut ends in time', async t => {
  const scene = { seed: 1, isCoordinator: false, healSeconds: 18, seconds: 30 }
  const seen = await seenByApplication({ ...scene, name: 'it reaches no other node' })
  t.equal(seen.lost, 0)
  t.ok(seen.kafkajsProducerMs < 24_000, JSON.stringify(seen))
})

test('a broker is isolated while the others are silent, but not when their processes have ended', async t => {
  await onStage({ seed: 1 }, async ({ world, controller, followers }) => {
    const after = async (act: 'pause' | 'resume' | 'kill') => {
      for (const each of followers) each[act]()
      await world.run(3000)
      return controller.services?.health.isIsolated
    }
    t.strictSame([await after('pause'), await after('resume'), await after('kill')], [true, false, false])
  })
})
