// When a fetcher sends its requests. The clock stands still, so a request that waits for a timer is never sent.
import { setImmediate as nextTurn } from 'node:timers/promises'
import { pino } from 'pino'
import { test } from 'tap'
import type { PartitionCopy } from '../../../../broker/features/mirror/records/copy.ts'
import { Fetcher } from '../../../../broker/features/mirror/records/fetcher.ts'
import type { SourceLink } from '../../../../broker/features/mirror/source/link.ts'
import { ByteLimit } from '../../../../broker/quotas/replication.ts'
import { offersOf } from '../../../../protocol/offers.ts'
import type { Api } from '../../../../protocol/schema.ts'
import { TestClock } from '../../../harness/clock.ts'

const COPY = {
  partition: { topicPartition: { topic: 'orders', partition: 0 } },
  fetchOffset: 0,
  uncommittedBytes: 0,
  waitMs: () => 0
} as unknown as PartitionCopy

for (const isIdle of [false, true]) {
  test(`${isIdle ? 'an idle' : 'a new'} fetcher asks for an added partition at once`, async t => {
    const clock = new TestClock()
    const sent: string[] = []
    const link = {
      ends: 0,
      offers: offersOf([{ apiKey: 1, minVersion: 4, maxVersion: 13 }]),
      send: (api: Api) => new Promise(() => sent.push(api.name))
    } as unknown as SourceLink
    const limit = new ByteLimit(clock, 1000)
    limit.perSecond = Number.POSITIVE_INFINITY
    const fetcher = new Fetcher({ clock, logger: pino({ level: 'silent' }) }, link, limit)
    if (isIdle) await nextTurn()
    fetcher.add(COPY)
    await nextTurn()
    t.strictSame(sent, ['Fetch'])
  })
}
