// The memory of HTTP bodies: who gets it, and who loses it.
import { test } from 'tap'
import { Bodies, Body, CHECK_MS, SMALL_BODY_BYTES } from '../../../broker/http/bodies.ts'
import { MemoryLimit } from '../../../protocol/memory-limit.ts'
import { RealTurnsClock } from '../../harness/clock.ts'

const MIB = 1024 * 1024

function setUp() {
  const clock = new RealTurnsClock()
  const limit = new MemoryLimit(() => 4 * MIB)
  const bodies = new Bodies(limit, clock)
  const open = (principal: string | null, bytes = MIB) => {
    const socket = {
      bytesRead: 0,
      bytesWritten: 0,
      isClosed: false,
      destroy: () => Object.assign(socket, { isClosed: true })
    }
    const body = new Body(socket, principal)
    return { socket, body, isAdmitted: bodies.resize(body, bytes) }
  }
  return { clock, limit, bodies, open }
}

test('bodies are limited for each user and in total, and small ones are always admitted', async t => {
  const { limit, bodies, open } = setUp()
  const all = [...'aaabbc'].map(user => open(user))
  t.strictSame(
    all.map(each => each.isAdmitted),
    [true, true, false, true, true, false]
  )
  t.ok(open('a', SMALL_BODY_BYTES).isAdmitted)
  bodies.end(all[0]!.body)
  t.ok(open('c').isAdmitted)
  t.strictSame([limit.usedBytes, limit.reachedCount], [4 * MIB, 2])
})

test('only a client that makes no progress loses its memory, and only if another one needs it', async t => {
  const { clock, open } = setUp()
  const uploading = open(null)
  const downloading = open(null)
  const waiting = open(null)
  const frozen = open(null)
  waiting.body.waitsForClient = false
  t.notOk(open(null).isAdmitted)
  for (let checks = 0; checks < 2; checks++) {
    uploading.socket.bytesRead += MIB / 8
    downloading.socket.bytesWritten += MIB / 8
    clock.advance(CHECK_MS)
  }
  t.notOk(frozen.socket.isClosed)
  t.strictSame([open(null).isAdmitted, open(null).isAdmitted], [true, false])
  t.strictSame(
    [uploading, downloading, waiting, frozen].map(each => each.socket.isClosed),
    [false, false, false, true]
  )
})
