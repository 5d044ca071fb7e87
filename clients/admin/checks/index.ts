// All checks of `moldau doctor`, in the order in which they run.

import type { Remote } from '../../remote/remote.ts'
import { checkAddresses, checkClock } from './addresses.ts'
import { checkCertificates } from './certificates.ts'
import { checkDisks } from './disks.ts'
import type { Finding } from './finding.ts'
import { checkGroups } from './groups.ts'
import { checkPartitions } from './partitions.ts'
import { checkQueues } from './queues.ts'
import { checkRights } from './rights.ts'
import { checkTransactions } from './transactions.ts'
import { checkVoters } from './voters.ts'

export const CHECKS: Readonly<Record<string, (remote: Remote) => Promise<readonly Finding[]>>> = {
  addresses: checkAddresses,
  certificates: checkCertificates,
  rights: checkRights,
  clocks: checkClock,
  voters: checkVoters,
  partitions: checkPartitions,
  disks: checkDisks,
  groups: checkGroups,
  queues: checkQueues,
  transactions: checkTransactions
}
