// The deadline and the memory limit of sends, on a clock that the test moves.
import { type Test, test } from 'tap'
import { OpenSends, Send } from '../../../clients/cluster/produce/open-sends.ts'
import { ignore } from '../../../clients/cluster/waiting.ts'

/** The tests are synchronous, so nothing else sees the replaced clock. */
function withClock(name: string, isHard: boolean, run: (t: Test, scene: ReturnType<typeof prepare>) => void): void {
  test(`${isHard ? 'explicit' : 'default'} limits: ${name}`, async t => {
    const scene = prepare(t, isHard)
    try {
      run(t, scene)
    } finally {
      for (const each of scene.replaced) each.restore()
    }
  })
}

class IgnoredSend extends Send {
  protected onSuccess = ignore
  protected onFailure = ignore
}

function prepare(t: Test, isHard: boolean) {
  let nowMs = 0
  let check: () => void = ignore
  const setTimer = (callback: () => void): void => {
    check = callback
  }
  const replaced = [t.capture(performance, 'now', () => nowMs), t.capture(globalThis, 'setTimeout', setTimer)]
  const limits = { timeoutMs: 45_000, maxBytes: 1000, isTimeoutHard: isHard, isSizeHard: isHard }
  const sends = new OpenSends(limits, ignore)
  const add = () => new IgnoredSend(sends, { acks: -1, timeout: 0, compression: 0 })
  const suspend = (seconds: number): void => {
    nowMs += 1000 * seconds
    check()
  }
  const wait = (seconds: number): void => {
    for (let left = seconds; left > 0; left--) suspend(1)
  }
  return { sends, add, suspend, wait, replaced }
}

for (const isHard of [false, true]) {
  withClock('acknowledgements and the deadline', isHard, (t, { sends, add, wait }) => {
    const healthy = add()
    wait(40)
    sends.noteProgress(10_000)
    wait(54)
    t.equal(healthy.hasEnded, isHard)
    wait(1)
    t.ok(healthy.hasEnded)
  })

  withClock('a suspended process', isHard, (t, { add, suspend, wait }) => {
    const send = add()
    suspend(600)
    wait(43)
    t.equal(send.hasEnded, isHard)
    wait(1)
    t.ok(send.hasEnded)
  })

  withClock('sends beyond the memory limit', isHard, (t, { sends, add, wait }) => {
    const isAccepted = (bytes = 2000): boolean => sends.reserve(add(), bytes) === undefined
    t.strictSame([isAccepted(), isAccepted()], [true, !isHard])
    wait(6)
    t.notOk(isAccepted())
    sends.noteProgress(0)
    t.strictSame([isAccepted(), isAccepted(2 ** 50)], [!isHard, false])
  })
}

withClock('the transfer of a large request extends the deadline, but not the memory', false, (t, scene) => {
  const { sends, add, wait } = scene
  const send = add()
  sends.reserve(send, 2000)
  wait(20)
  sends.noteTransfer()
  t.ok(sends.reserve(add(), 2000))
  wait(44)
  t.notOk(send.hasEnded)
  wait(1)
  t.ok(send.hasEnded)
})

withClock('sends that end out of order or twice leave the others their deadlines', true, (t, { sends, add, wait }) => {
  const all = Array.from({ length: 6 }, add)
  for (const send of all.slice(0, 3)) sends.reserve(send, 0)
  for (const index of [2, 0, 5, 2, 3]) sends.remove(all[index]!)
  all.push(add())
  t.match(sends.reserve(all[6]!, 1000), { message: /full: 256 bytes wait/ })
  wait(45)
  t.ok(all.every(each => each.hasEnded))
})
