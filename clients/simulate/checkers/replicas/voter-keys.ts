// The keys by which checkers and models identify voters. A node with a replaced disk is a different voter.
import { decodeControlRecord } from '../../../../protocol/cluster/control.ts'
import { decodeRecords } from '../../../../protocol/records/records.ts'
import { type Uuid, ZERO_UUID } from '../../../../protocol/types.ts'

export type VoterKey = `${number}/${Uuid}`

export function voterKey(id: number, directoryId: Uuid): VoterKey {
  return `${id}/${directoryId}`
}

export function idOfVoter(key: VoterKey): number {
  return Number.parseInt(key, 10)
}

export function directoryOfVoter(key: VoterKey): Uuid {
  return key.slice(key.indexOf('/') + 1)
}

/** Before kraft.version 1, a voter has no directory id, and its node can have any disk. */
export function isVoter(node: VoterKey | undefined, voter: VoterKey): boolean {
  return node !== undefined && (voter === node || voter === voterKey(idOfVoter(node), ZERO_UUID))
}

export function majorityOf(count: number): number {
  return Math.floor(count / 2) + 1
}

/** Returns the voter set in a control batch of the metadata log, if it has one. */
export function votersAt(buffer: Buffer, position: number): VoterKey[] | undefined {
  for (const { key, value } of decodeRecords(buffer, position)) {
    const control = key === null || value === null ? null : decodeControlRecord(key, value)
    if (control?.type !== 'KRAFT_VOTERS') continue
    return control.record.voters.map(each => voterKey(each.voterId, each.voterDirectoryId))
  }
  return undefined
}
