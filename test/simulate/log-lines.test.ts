// Tests the check that finds bugs in a broker's log lines. The real logger writes these lines for real programming
// errors. Some of these errors have an error code, although most errors with a code are expected failures.

import assert from 'node:assert/strict'
import { test } from 'tap'
import type { LogEvent } from '../../broker/runtime/log-events.ts'
import { createLogger } from '../../broker/runtime/logger.ts'
import { wrongIn } from '../../clients/simulate/world/log-lines.ts'
import { MoldauError } from '../../protocol/failure.ts'

test('the simulator reports log lines that indicate a bug', t => {
  const wrong = (error: unknown, msg: LogEvent, field = 'err'): string | undefined => {
    let found: string | undefined
    const write = (text: string): void => {
      const { level, msg, time: _, ...fields } = JSON.parse(text) as Record<string, unknown>
      found = wrongIn({ atMs: 0, nodeId: 1, level: String(level), msg: String(msg), fields })?.message
    }
    createLogger({ level: 'info', to: { write } }).warn({ [field]: error }, msg)
    return found
  }
  const thrownBy = (run: () => unknown): unknown => {
    try {
      return run()
    } catch (error) {
      return error
    }
  }
  const bugs = [
    thrownBy(() => assert(false, 'so it is')),
    thrownBy(() => (null as unknown as { x: number }).x),
    // Node.js throws this error. The error has a code that this program uses for its own failures too.
    thrownBy(() => Buffer.alloc(2).readInt32BE(0)),
    thrownBy(() => Buffer.alloc(8).readInt32BE(6))
  ]
  for (const bug of bugs) {
    t.match(wrong(bug, 'replica-fetch-failing'), /^healthy-broker: node 1 logged replica-fetch-failing .*\n +at /s)
    t.match(wrong(bug, 'stop-failed', 'error'), /^healthy-broker: /)
  }
  t.equal(wrong(new MoldauError('ERR_TIMEOUT', 'late'), 'replica-fetch-failing'), undefined, 'a timeout is not a bug')
  t.equal(wrong(Object.assign(new Error('read'), { code: 'ECONNRESET' }), 'replica-fetch-failing'), undefined)
  t.match(wrong(new MoldauError('ERR_TIMEOUT', 'late'), 'request-failed'), /request-failed .*ERR_TIMEOUT: late/)
  t.equal(
    wrong(new MoldauError('ERR_NO_SPACE', 'full'), 'metadata-snapshot-failed'),
    undefined,
    'a full disk is not a bug'
  )
  t.end()
})
