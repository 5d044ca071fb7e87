// An idempotent producer with several batches of a partition in flight.
import { test } from 'tap'
import { byForm } from '../../form.ts'
import { checkPipelining } from './pipelining.ts'
import { Scene } from './simulated.ts'

const SEED = Number(process.env.TEST_SEED ?? 1)
const ROUNDS = byForm({ short: 20, long: 100 })

test('each acknowledged record is stored once and in order, whichever requests fail', async t => {
  let mostInFlight = 0
  for (let first = 0; first < ROUNDS; first += 10) {
    await Scene.play(async scene => {
      const surroundings = {
        admin: scene.kafka().admin(),
        socketFactory: scene.defaults.socketFactory!,
        kafka: (config = {}) => scene.kafka(config),
        pause: (ms: number) => scene.pause(ms),
        nowMs: () => scene.nowMs
      }
      for (let round = first; round < first + 10; round++)
        mostInFlight = Math.max(
          mostInFlight,
          await checkPipelining(surroundings, `burst-${round}`, SEED * 1000 + round)
        )
    })
  }
  t.ok(mostInFlight >= 5)
})
