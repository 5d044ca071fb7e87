// The file quorum-state: epoch, leader and vote of this node in Kafka's format. The file's format version equals
// kraft.version. A vote is written to the disk before being sent, so that this node never votes for two candidates in
// one epoch. A further field, which Kafka and older releases ignore and do not write, has a checksum of the others.

import path from 'node:path'
import { crc32 } from 'node:zlib'
import { formatQuorumState, parseQuorumState, type QuorumState } from '../../../protocol/cluster/quorum-state.ts'
import { isFailure, MoldauError } from '../../../protocol/failure.ts'
import type { StoredVote } from '../../../replication/quorum/state.ts'
import type { VoterSet } from '../../../replication/quorum/voters.ts'
import type { Files } from '../../../storage/files/files.ts'

export function quorumStateFile(directory: string): string {
  return path.join(directory, 'quorum-state')
}

/** Returns null at the very first start. */
export async function readQuorumState(files: Files, directory: string): Promise<QuorumState | null> {
  const file = quorumStateFile(directory)
  const bytes = await files.readFile(file)
  return bytes === null ? null : stateIn(file, bytes.toString('utf8').trim())
}

/** The deletion is durable when the promise resolves. */
export async function forgetQuorumState(files: Files, directory: string): Promise<void> {
  await files.unlink(quorumStateFile(directory))
  await files.syncDirectory(directory)
}

/** The file is durable when the promise resolves. */
export function writeQuorumState(
  files: Files,
  directory: string,
  { kraftVersion, voters }: VoterSet,
  vote: StoredVote
): Promise<void> {
  const text = formatQuorumState({ ...vote, version: kraftVersion, currentVoters: voters.map(each => each.nodeId) })
  const checked = JSON.stringify({ ...JSON.parse(text), moldauChecksum: crc32(text) })
  return files.writeFileAtomically(quorumStateFile(directory), Buffer.from(checked), true)
}

function stateIn(file: string, text: string): QuorumState {
  try {
    const state = parseQuorumState(text)
    const { moldauChecksum } = JSON.parse(text)
    if (moldauChecksum === undefined || moldauChecksum === crc32(formatQuorumState(state))) return state
    throw new MoldauError('ERR_MALFORMED', 'quorum-state does not match its checksum')
  } catch (error) {
    if (!isFailure(error)) throw error
    const advice = 'if it is corrupt, delete it: the node then votes only when it has caught up'
    throw new MoldauError(error.code, `${file}: ${error.message}; ${advice}`, { cause: error })
  }
}
