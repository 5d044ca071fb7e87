// Reads the copies of the partitions that this broker leads, and has the damaged ones replaced from its logs.
import { isFailure } from '../../../../protocol/failure.ts'
import { severalAtOnce } from '../../../../storage/files/limiter.ts'
import { readIndex } from '../../../../storage/remote/segment-index.ts'
import { segmentsOf } from '../../../../storage/remote/segment-lists.ts'
import type { ObjectStore } from '../../../../storage/store/store.ts'
import { partitionIdOf } from '../../tiering/segment-writer.ts'
import type { Job } from '../jobs.ts'
import type { BackupParts } from '../parts.ts'
import { commitEntry } from '../stored/entry-commit.ts'
import { type Copy, entryOf, folderOf } from '../stored/folders.ts'
import { readObject } from '../stored/objects.ts'

const AT_ONCE = 4

export async function giveUpDamagedCopies(o: BackupParts, job: Job): Promise<void> {
  const { tiering, metadata, partitions } = o
  const store = await tiering.access.openForWriting()
  const led = [...partitions.all()].filter(each => each.isLeader)
  await severalAtOnce(AT_ONCE, led, async partition => {
    const id = partitionIdOf(partition)
    if (await isReadable(store, folderOf('compacted', id), entryOf(metadata.image, 'compacted', id), job)) return
    const copy = entryOf(metadata.image, 'compacted', id)
    // A copy without the present claim is not continued.
    const givenUp: Copy = { ...copy, sequence: copy.sequence + 1, claim: '' }
    await commitEntry(tiering.state, { partition, leaderEpoch: partition.leaderEpoch }, 'compacted', copy, givenUp)
  })
}

async function isReadable(store: ObjectStore, folder: string, copy: Copy, job: Job): Promise<boolean> {
  try {
    for await (const segments of segmentsOf(store, folder, copy)) {
      for (const segment of segments) {
        const index = await readIndex(store, folder, segment)
        for (let object = 0; object < segment.objects; object++) {
          job.reached(`the check of ${folder}`)
          await readObject(store, folder, index, object)
        }
      }
    }
    return true
  } catch (error) {
    if (!isFailure(error, 'ERR_REMOTE_CORRUPT')) throw error
    return false
  }
}
