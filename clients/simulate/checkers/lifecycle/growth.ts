// Checks that the replicas which a cluster adds by itself do no harm: they stop no writes, and fill no disk.
import { DEFAULT_REPLICAS } from '../../../../protocol/constants.ts'
import type { BrokerId } from '../../../../protocol/types.ts'
import { demand } from '../../world/violation.ts'

export interface PlacedPartition {
  readonly name: string
  readonly replicas: readonly BrokerId[]
  readonly isr: readonly BrokerId[]
}

export interface Membership {
  /** The machines that have joined and not left. */
  readonly present: readonly BrokerId[]
  /** True if three machines were present together at some time. */
  readonly hadThree: boolean
}

/** Copies are meant to stop at about two thirds. The rest of this share is for the records that follow them. */
const USED_SHARE_MAX = 0.8

/** Only a cluster that has had three machines may require two in-sync replicas when one is left. */
export function mustBeWritable({ replicas }: PlacedPartition, { present, hadThree }: Membership): boolean {
  const left = replicas.filter(id => present.includes(id)).length
  return !hadThree || replicas.length < DEFAULT_REPLICAS || left > 1
}

/** `silent` are the partitions that have acknowledged no record for a long time, although all present machines run. */
export function checkWritable(silent: readonly PlacedPartition[], membership: Membership): void {
  const stopped = silent.find(each => mustBeWritable(each, membership))
  demand(stopped === undefined, 'stays-writable', () => {
    const { name, replicas, isr } = stopped!
    return `${name} acknowledges nothing, with [${isr}] of [${replicas}] in sync, and the machines [${membership.present}]`
  })
}

/** For a disk to which no operator has moved a replica. */
export function checkRoom(id: BrokerId, usedBytes: number, totalBytes: number): void {
  demand(
    usedBytes <= totalBytes * USED_SHARE_MAX,
    'room-left',
    () => `node ${id} uses ${usedBytes} of ${totalBytes} bytes for replicas that nobody has asked for`
  )
}
