// The start offsets that the share coordinator accepts.
import { test } from 'tap'
import { StateWorld } from './fixture.ts'

test('a write may leave the start offset unchanged with -1, and a lower value is invalid', async t => {
  const world = await StateWorld.start()
  t.equal(await world.write({ startOffset: -1 }), 'NONE')
  t.equal(await world.write({ startOffset: -2 }), 'INVALID_REQUEST')
})
