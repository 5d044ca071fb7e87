// A purge finds the packs of a topic without downloading their records.

import { test } from 'tap'
import { systemClock, systemRandom } from '../../../broker/runtime/clock.ts'
import { mayHaveRecordsOf, PackWriter } from '../../../storage/remote/packs.ts'
import { MemoryStore } from '../../../storage/store/memory-store.ts'

test('only the end of a pack is read, also if it lists thousands of partitions', async t => {
  for (const partitions of [10, 5000]) {
    const store = new MemoryStore({ clock: systemClock, random: systemRandom })
    const writer = new PackWriter(store, '', () => 'a.pack')
    for (let count = 0; count < partitions; count++) await writer.add(Buffer.alloc(4e6 / partitions), `topic-${count}`)
    await writer.flush()
    const { length } = (await store.get('a.pack'))!
    const reads = t.capture(store, 'get', store.get)
    t.equal(await mayHaveRecordsOf(store, 'a.pack', length, new Set(['topic-0'])), true)
    t.equal(await mayHaveRecordsOf(store, 'a.pack', length, new Set(['other'])), false)
    t.ok(reads().every(({ args: [, range] }) => range !== undefined && range.length < length / 10))
  }
})
