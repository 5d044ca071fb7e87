// The entries that releases have written into the metadata log stay readable.
import { test } from 'tap'
import { lastOwnSnapshot } from '../../../../broker/features/backup/restore/chosen-snapshot.ts'
import { STORE_STATE } from '../../../../replication/metadata/feature-state.ts'
import { MetadataImage } from '../../../../replication/metadata/image.ts'

test('the last snapshot is read from the key under which it is stored', async t => {
  const image = new MetadataImage()
  image.apply(STORE_STATE.record(image, 'cluster', 'history', '{"sequence":7,"nodeId":1,"cut":{"number":7}}'))
  t.equal(lastOwnSnapshot(image)?.number, 7)
})
