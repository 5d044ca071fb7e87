// A forwarded request never takes effect behind what its application has done since.
import { test } from 'tap'
import {
  awaitedWrite,
  FREEZES,
  forwardedToFrozen,
  lateCommit,
  lateMarker,
  OVERTAKEN,
  Scene
} from './late-request-stories.ts'

for (const [name, story] of Object.entries(OVERTAKEN)) {
  test(`an old write is not stored behind a new one if ${name}`, async t => {
    t.equal(await Scene.play(story), 'first new')
  })
}

test('a write whose client still waits is forwarded after a freeze', async t => {
  t.equal(await Scene.play(awaitedWrite), 'first old')
})

test('an old commit does not replace a new one', async t => {
  t.equal(await Scene.play(lateCommit), '2')
})

for (const [name, freeze] of Object.entries(FREEZES)) {
  test(`a forwarded write is stored once within 3 s if the leader freezes ${name}`, async t => {
    const { delayMs, stored } = await Scene.play(scene => forwardedToFrozen(scene, freeze))
    t.equal(stored, 'first second')
    t.ok(delayMs > 1000 && delayMs <= 3000, `${delayMs} ms`)
  })
}

test('a marker that was given up does not end the next transaction', async t => {
  t.equal(await Scene.play(lateMarker), 'committed')
})
