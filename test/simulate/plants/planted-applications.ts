// Bugs of the client, which the generated applications must find. Only the processes of the applications get the bug.
import { one, type Plant } from './planted.ts'

const PRODUCER = 'clients/cluster/produce'
const FETCH = 'clients/cluster/fetch'

const BUGS: readonly Plant[] = [
  {
    name: 'applications: no retry after a lost connection',
    expected: ['calls-succeed'],
    changes: one(
      `${PRODUCER}/recovery.ts`,
      'if (mayPass(error))',
      "if (mayPass(error) && error.code !== 'ERR_DISCONNECTED')"
    )
  },
  {
    name: 'applications: retries go to the front of the queue',
    expected: ['send-stored', 'calls-succeed'],
    changes: one(`${PRODUCER}/partition-queue.ts`, 'later < 0 ? this.waiting.length : later', '0')
  },
  {
    name: 'applications: a split drops records',
    expected: ['send-stored', 'nothing-skipped'],
    changes: one(`${PRODUCER}/batch.ts`, 'let left = part.records.length;', 'let left = 1;')
  },
  {
    name: 'applications: the producer id is kept after an unknown outcome',
    expected: ['send-stored', 'nothing-skipped'],
    changes: one(`${PRODUCER}/delivery.ts`, 'if (isInDoubt || whole !== undefined)', 'if (false)')
  },
  {
    name: 'applications: a response to an old fetch is accepted after a seek',
    expected: ['seek-obeyed', 'nothing-skipped'],
    changes: one(`${FETCH}/broker-loop.ts`, 'target.buffer.fetchOffset !== asked.fetchOffset || ', '')
  },
  {
    name: 'applications: a handover awaits no handler',
    expected: ['one-handler'],
    changes: one('clients/kafkajs/consumer/handover.ts', 'released?.isOpen === false', 'false')
  }
]

export const APPLICATION_PLANTS: readonly Plant[] = BUGS.map(each => ({ ...each, isInApplications: true }))
