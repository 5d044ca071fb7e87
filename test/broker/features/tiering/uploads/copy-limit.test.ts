// The number of objects that a broker sends at once follows the speed of its link to the store.
import { test } from 'tap'
import { loadConfig } from '../../../../../broker/config/config.ts'
import { CopyLimit } from '../../../../../broker/features/tiering/copy-limit.ts'
import { pause } from '../../../../../storage/files/pause.ts'
import { SimulatedClock } from '../../../../harness/clock.ts'

const LIMIT_SECONDS = 60

test('on a slow link only the first objects time out, and a fast link gets ten at once again', async t => {
  const clock = new SimulatedClock()
  const limit = new CopyLimit(loadConfig({ set: [] }).config, clock)
  const sendAll = async (secondsAlone: number) => {
    const seen = { timedOut: 0, mostAtOnce: 0 }
    let running = 0
    const put = async (): Promise<void> => {
      seen.mostAtOnce = Math.max(seen.mostAtOnce, ++running)
      let left = secondsAlone
      for (let second = 0; second < LIMIT_SECONDS && left > 0; second++) {
        await pause(clock, 1000)
        left -= 1 / running
      }
      running--
      if (left > 0) seen.timedOut++
    }
    for (let object = 0; object < 40; object++) {
      void limit.objects.run(() => {
        const done = put()
        limit.watchPut(done, 2 ** 23)
        // The small objects of quiet partitions are quick on any link.
        for (let small = 0; small < 5; small++) limit.watchPut(Promise.resolve(), 100)
        return done
      })
    }
    while (!limit.objects.isIdle) await clock.advance(1000)
    return seen
  }
  t.strictSame(await sendAll(10), { timedOut: 10, mostAtOnce: 10 })
  t.strictSame(await sendAll(0.1), { timedOut: 0, mostAtOnce: 10 })
})
