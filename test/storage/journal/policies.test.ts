// The journal's choices on models of slow disks: whether commits overlap, and where medium writes go.
import { test } from 'tap'
import { MediumWrites, WRITE_SIZES } from '../../../storage/journal/medium-writes.ts'
import { OverlapPolicy } from '../../../storage/journal/overlap-policy.ts'

/** Appends always wait. A sync takes 8 ms, and the disk begins one every `gapMs` at most. */
function overlappedShare(policy: OverlapPolicy, gapMs: number): number {
  const running: { fromMs: number; endMs: number; overlaps: boolean }[] = []
  const begun: boolean[] = []
  let freeAtMs = 0
  for (let nowMs = 0; begun.length < 20_000; nowMs++) {
    if (running[0]?.endMs === nowMs) {
      const { fromMs, overlaps } = running.shift()!
      policy[overlaps ? 'overlapped' : 'ranAlone'](nowMs - fromMs)
    }
    const overlaps = running.length > 0
    if (overlaps && policy.waitMs(running.length, nowMs - running.at(-1)!.fromMs) !== 0) continue
    const startMs = Math.max(nowMs, freeAtMs)
    freeAtMs = startMs + gapMs
    running.push({ fromMs: nowMs, endMs: startMs + 8, overlaps })
    begun.push(overlaps)
  }
  return begun.filter(Boolean).length / begun.length
}

test('commits overlap only while the disk serves them at once', async t => {
  const policy = new OverlapPolicy(4)
  t.ok(overlappedShare(policy, 1) > 0.99)
  t.ok(overlappedShare(policy, 8) < 0.03, 'one sync at a time')
  t.ok(overlappedShare(policy, 4) < 0.03, 'too few operations')
  t.ok(overlappedShare(policy, 1) > 0.75, 'recovered')
})

test('commits are spread over the time of a sync', async t => {
  const policy = new OverlapPolicy(4)
  policy.ranAlone(8)
  t.strictSame([policy.waitMs(1, 0.5), policy.waitMs(3, 2), policy.waitMs(4, 8)], [1.5, 0, null])
})

/** The share of time with the journal, if a round of writes to 24 logs takes the given times. */
function journalShare(journalMs: number, segmentsMs: number, pauseMs: number, bytes = 40_000): number {
  const policy = new MediumWrites(WRITE_SIZES)
  const totalMs = 100_000
  let withJournalMs = 0
  for (let nowMs = 0; nowMs < totalMs; nowMs += pauseMs) {
    const isTaken = Array.from({ length: 24 }, (_, log) => policy.wrote(log, bytes, bytes, nowMs)).at(-1)
    nowMs += isTaken ? journalMs : segmentsMs
    if (!isTaken) continue
    policy.committed(24 * bytes, nowMs - journalMs, nowMs)
    withJournalMs += journalMs + pauseMs
  }
  return withJournalMs / totalMs
}

test('medium writes go where the disk has room', async t => {
  t.ok(journalShare(10, 10, 100) > 0.99, 'mostly idle')
  t.ok(journalShare(16, 8, 0) < 0.1, 'short of bytes')
  t.ok(journalShare(16, 40, 0) > 0.8, 'shorter of operations')
  t.equal(journalShare(10, 10, 100, 300_000), 0, 'large writes')
})
