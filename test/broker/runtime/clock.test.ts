// At the end of a turn of the event loop, all registered callbacks run, including those that other callbacks register.
// If this takes too long, the event loop continues before the remaining callbacks run.
import { test } from 'tap'
import { systemClock } from '../../../broker/runtime/clock.ts'

test('end-of-turn callbacks run after all other work of the event-loop turn, in order', async t => {
  const order: string[] = []
  await new Promise<void>(resolve => {
    systemClock.endOfTurn(() => {
      order.push('write')
      systemClock.endOfTurn(() => {
        order.push('answer')
        systemClock.endOfTurn(() => order.push('send'))
      })
    })
    systemClock.endOfTurn(() => order.push('write another'))
    setImmediate(() => {
      order.push('next')
      resolve()
    })
  })
  t.strictSame(order, ['write', 'write another', 'answer', 'send', 'next'])
})

test('end-of-turn callbacks that schedule further callbacks do not block the event loop', async t => {
  let isOver = false
  let count = 0
  const again = (): void => {
    count++
    if (!isOver) systemClock.endOfTurn(again)
  }
  again()
  for (let turn = 0; turn < 3; turn++) await new Promise<void>(resolve => setImmediate(resolve))
  isOver = true
  t.ok(count > 1)
  const last = count
  await new Promise<void>(resolve => systemClock.endOfTurn(resolve))
  t.ok(count <= last + 1)
})

test("a callback for the next turn runs after that turn's end-of-turn callbacks, and may add more", async t => {
  const order: string[] = []
  await new Promise<void>(resolve => {
    systemClock.endOfTurn(() => {
      setImmediate(() => systemClock.endOfTurn(() => systemClock.endOfTurn(() => order.push('second turn'))))
      systemClock.nextTurn?.(() => {
        order.push('sync')
        systemClock.endOfTurn(() => order.push('answer'))
        systemClock.nextTurn?.(resolve)
      })
      systemClock.endOfTurn(() => order.push('first turn'))
    })
  })
  t.strictSame(order, ['first turn', 'second turn', 'sync', 'answer'])
})
