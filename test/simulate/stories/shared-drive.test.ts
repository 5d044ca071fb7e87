// Brokers on one drive do not probe it while they are idle.
import { test } from 'tap'
import { layoutOf } from '../../../clients/simulate/world/layout.ts'
import { pause } from '../../../storage/files/pause.ts'
import { play } from './stories.ts'

const CASES: [settings: Record<string, string>, probesWhileIdle: boolean][] = [
  [{ 'moldau.disk.shared': 'true' }, false],
  [{ 'moldau.machine': 'one' }, false],
  [{ 'moldau.machine': 'one', 'moldau.disk.shared': 'false' }, true]
]

for (const [settings, probesWhileIdle] of CASES) {
  test(`probes of the disk with ${JSON.stringify(settings)}`, t =>
    play({ layout: layoutOf({ brokers: 2 }), settings }, async (world, { room }) => {
      const node = world.node(1)
      const { health } = node.services!
      await pause(room.clock, 1000)
      node.disk.stall(5000)
      await pause(room.clock, 1200)
      t.equal(health.hasLateDisk, probesWhileIdle)
      // The simulated disk does not measure its syncs.
      Object.defineProperty(health, 'syncTimes', { value: { oldestPendingMs: 5000 } })
      await pause(room.clock, 1200)
      t.ok(health.hasLateDisk, 'a sync that hangs starts a probe')
    }))
}
