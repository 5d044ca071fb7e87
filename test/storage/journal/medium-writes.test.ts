// The choice between the journal and the segment for writes of a medium size.
import { test } from 'tap'
import { Machine } from './fixture.ts'

const MEDIUM = 'x'.repeat(70_000)

test('medium writes share a sync only if many logs write to a slow disk', async t => {
  const syncsOfTenRounds = async (count: number, isSlow: boolean): Promise<number> => {
    const [machine, ...logs] = await Machine.withLogs(count, { journalBytes: 1 << 24 })
    machine.files.syncSpeed.isSlow = isSlow
    await machine.append(logs, MEDIUM)
    machine.synced.length = 0
    for (let round = 0; round < 10; round++) await machine.append(logs, MEDIUM)
    const syncs = machine.synced.length
    t.equal((await machine.valuesAfter('drop')).length, 13)
    return syncs
  }
  t.equal(await syncsOfTenRounds(8, true), 10)
  t.equal(await syncsOfTenRounds(8, false), 80)
  t.equal(await syncsOfTenRounds(3, true), 30)
})
