// Bugs in tiered storage. Like the bugs in planted.ts, they are injected into a copy of the sources to test the simulator.
import { one, type Plant } from './planted.ts'

const NEW_LEADERS = 'broker/features/tiering/replicas/new-leaders.ts'
const WRITER = 'broker/features/tiering/segment-writer.ts'
const UPLOADS = 'broker/features/tiering/uploads/partition-uploads.ts'

const BUGS: readonly Plant[] = [
  {
    name: 'tiering: local retention does not wait for the upload',
    expected: ['copy-whole'],
    changes: one('storage/log/retention.ts', 'isStored ? storedEnd : 0', 'isStored ? recoveryPoint : 0')
  },
  {
    name: 'tiering: retention by size counts the records of both tiers twice (KAFKA-20732)',
    expected: ['retention-kept'],
    changes: one(UPLOADS, '...this.#local.from(this.#pendingOffset(remote))', '...this.#local.from(0)')
  },
  {
    name: 'tiering: after a restart, the log begins with its first local segment (KAFKA-15351)',
    expected: ['retention-kept'],
    changes: one('storage/log/tiers.ts', 'log.recordedStart === null', 'true'),
    kinds: ['restart-all', 'power-loss-all']
  },
  {
    name: 'tiering: a leader keeps its own history after an unclean election (KAFKA-15241)',
    expected: ['one-history'],
    changes: one(NEW_LEADERS, 'isRecovering ? !log.continues(remote) : log.logEndOffset < remote.endOffset', 'false'),
    kinds: ['unclean-election']
  },
  {
    name: 'tiering: a store that fails looks like an offset out of range',
    expected: ['reads-committed'],
    changes: one(
      'broker/net/error-code.ts',
      'ERR_REMOTE_STORE: ErrorCode.KAFKA_STORAGE_ERROR',
      'ERR_REMOTE_STORE: ErrorCode.OFFSET_OUT_OF_RANGE'
    ),
    kinds: ['store-down']
  },
  {
    name: 'tiering: the objects of failed uploads are never deleted (KAFKA-17428)',
    expected: ['store-settles'],
    changes: one(UPLOADS, 'if (this.remote.mayHaveGarbage)', 'if (false)'),
    kinds: ['store-late-writes', 'store-lost-answers']
  },
  {
    name: 'tiering: a segment does not name the aborts whose markers come later (KAFKA-17801)',
    expected: ['isolation'],
    changes: one(
      'storage/remote/upload.ts',
      'abortedBetween(state, name.baseOffset, name.endOffset)',
      'abortedBetween(state, name.baseOffset, name.endOffset).filter(each => each.lastOffset < name.endOffset)'
    )
  },
  {
    name: 'tiering: a lost marker is always a commit',
    expected: ['atomic'],
    changes: one(NEW_LEADERS, '!abortedLater.has(producerId)', 'true'),
    kinds: ['unclean-election']
  },
  {
    name: 'tiering: a repeated upload has the keys of the failed one',
    expected: ['objects-unchanged'],
    changes: [
      ...one(WRITER, 'if (isNext &&', 'if (false &&'),
      ...one(WRITER, 'newObjectId(random)', "'0'.repeat(8) + String(baseOffset).padStart(8, '0')")
    ],
    kinds: ['store-lost-answers']
  }
]

/** The clients of the archives are enough. */
export const TIERING_PLANTS: readonly Plant[] = BUGS.map(each => ({
  ...each,
  clients: [],
  layout: { features: ['tiering'] }
}))
