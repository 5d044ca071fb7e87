// Logs that have had no checkpoint are recovered from the journal and their topic marks. Each test starts the broker
// twice, to show that the recovered records remain.
import type { Test } from 'tap'
import { brokerIn } from '../broker.ts'
import { releasedFiles } from '../released-files.ts'
import { producePaymentsWithOffsets } from '../write/payments.ts'
import { testEach } from './archives.ts'
import { PAYMENTS, PAYMENTS_TWICE } from './contents.ts'
import { committedOffsets, consumePartitions, produce, range, recordsAt } from './records.ts'

async function checkNewLogs(t: Test, directory: string): Promise<void> {
  for (const [added, payments] of [PAYMENTS, PAYMENTS_TWICE].entries()) {
    const broker = await brokerIn(t, directory)
    t.strictSame(await consumePartitions(broker, 'fresh', 'single', 'payments'), {
      'fresh-0': recordsAt(range(0, 20 + added)),
      'single-0': recordsAt(range(0, 1 + added)),
      'payments-0': recordsAt(payments)
    })
    t.strictSame(await committedOffsets(broker, 'billing', 'fresh'), [payments.at(-1)])
    await produce(broker, 'fresh', [20 + added])
    await produce(broker, 'single', [1 + added])
    if (added === 0) await producePaymentsWithOffsets(broker, 7)
    await broker.kill()
  }
}

testEach(releasedFiles('missing-logs.tgz', '0.6.0'), 'the journal creates missing logs', checkNewLogs)
testEach(releasedFiles('topic-marks.tgz', '0.6.0'), 'a mark identifies the topic of a log', checkNewLogs)
