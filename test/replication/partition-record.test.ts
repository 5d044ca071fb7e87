// The record of a new partition has the values that a node reads from the log.
import { test } from 'tap'
import { ZERO_UUID } from '../../protocol/types.ts'
import { newPartition } from '../../replication/controller/partitions/election.ts'
import { recordFieldsOf } from '../../replication/metadata/partition.ts'
import { partitionRecordAt, recordAt } from '../../replication/metadata/records.ts'

test('in each version, it equals a record that was encoded and decoded', async t => {
  const partition = { ...newPartition([1, 2], [1], [ZERO_UUID, ZERO_UUID]), elr: [2], neverInSync: [2] }
  const fields = recordFieldsOf(ZERO_UUID, 3, partition)
  for (const level of [7, 17, 23])
    t.strictSame(partitionRecordAt(level, fields), recordAt(level, 'PartitionRecord', fields))
})
