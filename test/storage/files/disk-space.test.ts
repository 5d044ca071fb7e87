// The broker estimates the free space between two checks. If it refuses an append because of this estimate, it checks
// the free space again, even if a check is already running.

import { test } from 'tap'
import { DiskSpace } from '../../../storage/files/disk-space.ts'
import { TestClock } from '../../harness/clock.ts'
import { shows } from '../../harness/shows.ts'

const MIB = 1024 * 1024

function diskOf(reserveMiB: number) {
  const answers: ((freeMiB: number) => void)[] = []
  const files = {
    diskUsage: () =>
      new Promise(resolve => answers.push(freeMiB => resolve({ freeBytes: freeMiB * MIB, totalBytes: 1000 * MIB })))
  }
  const changes: boolean[] = []
  const warnings: number[] = []
  const clock = new TestClock(0)
  const space = new DiskSpace({
    files: files as never,
    directory: '/',
    clock,
    reserveBytes: () => reserveMiB * MIB,
    onChange: isLow => changes.push(isLow),
    onFilling: ({ freeBytes }) => warnings.push(freeBytes / MIB)
  })
  const answer = async (freeMiB: number): Promise<void> => {
    answers.shift()?.(freeMiB)
    await new Promise(setImmediate)
  }
  return { space, clock, changes, warnings, answers, answer }
}

test('an append that is refused during a free-space check triggers another check', async t => {
  const { space, changes, answers, answer } = diskOf(30)
  void space.check()
  await answer(40)
  space.note(6 * MIB)
  t.notOk(space.isLow, 'six of ten MiB are used, and a check is running')
  space.note(5 * MIB)
  t.ok(space.isLow, 'refused by estimate')
  await answer(34)
  t.strictSame(changes, [], 'this result is older than the append')
  t.equal(answers.length, 1, 'so another check follows')
  await answer(31)
  t.strictSame(changes, [true], 'and reports the low disk')
  t.ok(space.isLow)
})

test('an append that is refused right after a free-space check triggers another check', async t => {
  const { space, changes, answers, answer } = diskOf(30)
  void space.check()
  await answer(30.2)
  space.note(0.9 * MIB)
  t.ok(space.isLow, 'the append exceeds the remaining room')
  t.equal(answers.length, 1, 'checked at once, although little was appended and no second has passed')
  await answer(30.1)
  t.strictSame(changes, [true])
})

test('a warning about free space is logged once, well before the disk reserve is reached', async t => {
  const { space, changes, warnings, answer } = diskOf(10)
  t.equal(space.usage, null)
  for (const freeMiB of [500, 99, 90, 101, 80, 111, 95]) {
    void space.check()
    await answer(freeMiB)
  }
  t.strictSame(warnings, [99, 95], 'reported again only after free space has recovered')
  t.strictSame(changes, [])
  shows(t, space.usage, { freeBytes: 95 * MIB, reserveBytes: 10 * MIB })
})

test('bytes stay counted across checks until they are written', async t => {
  const { space, answer } = diskOf(0)
  const spareAfterCheck = async (freeMiB: number): Promise<number> => {
    void space.check()
    await answer(freeMiB)
    return space.spareBytes / MIB
  }
  t.equal(await spareAfterCheck(125), 100)
  space.note(50 * MIB)
  space.beginWrite(50 * MIB)
  t.strictSame([await spareAfterCheck(125), await spareAfterCheck(125)], [50, 50])
  space.endWrite(30 * MIB)
  t.equal(await spareAfterCheck(95), 50)
  space.endWrite(20 * MIB)
  t.equal(await spareAfterCheck(75), 50)
})
