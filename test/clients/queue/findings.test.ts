// Which states of a queue are reported, and how keys are shown.
import { test } from 'tap'
import { queueFindings } from '../../../clients/operations/checks/queue-findings.ts'
import { type BlockedKey, keyText, type QueuePartition } from '../../../clients/operations/queue-status.ts'
import { shows } from '../../harness/shows.ts'

const HOUR_MS = 3_600_000
const PLACE = { topic: 'jobs', partition: 0 }

function findings(
  state: Partial<QueuePartition>,
  blockedKeys: BlockedKey[] = [],
  stalls: 'all' | 'lasting' = 'lasting'
) {
  const partitions = [{ ...PLACE, stall: null, discarded: null, ...state } as QueuePartition]
  const queue = { partitions, blockedKeys, ranges: [], isPaused: false, isOrdered: true, compactedTopics: [] }
  return queueFindings('mail', queue, HOUR_MS, stalls)
}

test('only a lasting stall is a finding of the doctor', async t => {
  const stall = (reason: string, forMs: number) => ({ stall: { reason, forMs, offset: 7 } })
  t.strictSame(findings(stall('locks', 300_000)), [])
  t.strictSame(findings(stall('memory', 60_000)), [])
  shows(t, findings(stall('locks', 300_001)), [{ level: 'warning', text: /jobs:0 for 5m.*all locks.*offset 7/ }])
  shows(t, findings(stall('unknown', 60_001)), [{ level: 'problem', text: /unknown/ }])
  shows(t, findings(stall('memory', 1), [], 'all'), [{ level: 'warning' }])
})

test('a discard is reported for an hour', async t => {
  t.equal(findings({ discarded: { count: 1, offset: 0, timeMs: 1 } }).length, 1)
  t.strictSame(findings({ discarded: { count: 1, offset: 0, timeMs: 0 } }), [])
})

test('a blocked key is reported after three failures', async t => {
  const key = { ...PLACE, key: '"a"', backlog: 9, offset: 7, deliveries: 3, state: 'delayed', dueMs: null }
  t.strictSame(
    findings({}, [
      { ...key, deliveries: 0 },
      { ...key, state: 'in work' }
    ]),
    []
  )
  shows(t, findings({}, [key]), [{ text: /failed 3 times .* 9 jobs of key "a"$/ }])
})

test('keys are escaped', async t => {
  t.equal(keyText(Buffer.from('ä\n\u202e\x9b'), false), '"ä\\n\\u{202e}\\u{9b}"')
  t.equal(keyText(Buffer.from([0xff, 0]), false), '0xff00')
  t.equal(keyText(Buffer.from('a€').subarray(0, 3), true), '"a"...')
  t.equal(keyText(Buffer.alloc(0), false), '""')
})
