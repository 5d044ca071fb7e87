// A forwarded request never takes effect behind what its application has done since.
import { test } from 'tap'
import { awaitedWrite, lateCommit, OVERTAKEN, Scene } from './late-request-stories.ts'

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
