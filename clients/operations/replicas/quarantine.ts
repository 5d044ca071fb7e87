// Lists, reads and removes the quarantined data of running brokers.

import type { ArgumentOf } from '../../../protocol/calls/calls.ts'
import { readMarker } from '../../../protocol/cluster/marker.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { isFailure, MoldauError } from '../../../protocol/failure.ts'
import { describeCluster } from '../../../protocol/messages/describe-cluster.ts'
import {
  baseOffset,
  crc,
  isControl,
  isTransactional,
  partitionLeaderEpoch,
  producerId,
  recordCount
} from '../../../protocol/records/batch.ts'
import { decodeRecords, isBadBatch } from '../../../protocol/records/records.ts'
import type { ResponseOf } from '../../../protocol/schema.ts'
import type { BrokerId, Offset } from '../../../protocol/types.ts'
import { salvage } from '../../../storage/repair/salvage.ts'
import { plural } from '../quantities.ts'
import { jsonLineOf } from '../records/json-line.ts'
import { type Requests, throwIfError } from '../requests/remote.ts'

type Request = Partial<ArgumentOf<'quarantineRequest'>>
type Result = ResponseOf<typeof describeCluster>['quarantineResponse'][number]
export type Entry = Result['entries'][number] & { readonly broker: BrokerId }

/** Called for each part of the work that is left out. */
type OnOmission = (text: string) => void

export async function quarantinedOn(remote: Requests, broker: BrokerId, onOmission: OnOmission): Promise<Entry[]> {
  try {
    const { entries, failures } = await ask(remote, broker, { action: 'list' })
    for (const failure of failures) onOmission(`broker ${broker}: ${failure}`)
    return entries.map(each => ({ broker, ...each }))
  } catch (error) {
    if (!isFailure(error)) throw error
    onOmission(error.message)
    return []
  }
}

export async function removeQuarantined(remote: Requests, { broker, directory, name }: Entry): Promise<void> {
  await ask(remote, broker, { action: 'remove', directory, name })
}

export interface ExportOptions {
  /** Includes the transactions whose outcome an entry does not show. */
  readonly includesUndecided: boolean
  readonly onOmission: OnOmission
}

/** Yields the JSON lines of each batch of one partition's entries, without markers and aborted transactions. */
export async function* exportedLines(
  remote: Requests,
  entries: readonly Entry[],
  options: ExportOptions
): AsyncGenerator<string[]> {
  // Several replicas may have quarantined the same batch. The checksum tells topics of the same name apart.
  const exported = new Set<string>()
  for (const entry of entries) {
    const onOmission = (text: string): void => options.onOmission(`${entry.name} on broker ${entry.broker}: ${text}`)
    for await (const batch of dataBatchesOf(remote, entry, { ...options, onOmission })) {
      const key = `${baseOffset(batch, 0)} ${partitionLeaderEpoch(batch, 0)} ${crc(batch, 0)}`
      if (exported.has(key)) continue
      if (entry !== entries.at(-1)) exported.add(key)
      try {
        yield Array.from(decodeRecords(batch, 0), record => jsonLineOf(entry.topic, entry.partition, record))
      } catch (error) {
        if (!isBadBatch(error)) throw error
        onOmission(`skipped the batch at offset ${baseOffset(batch, 0)}: ${(error as Error).message}`)
      }
    }
  }
}

async function* dataBatchesOf(
  remote: Requests,
  entry: Entry,
  { includesUndecided, onOmission }: ExportOptions
): AsyncGenerator<Buffer> {
  let outcomes: ReadonlyMap<Offset, boolean> | undefined
  let undecided = 0
  for await (const batch of batchesOf(remote, entry, onOmission)) {
    if (isControl(batch, 0)) continue
    if (isTransactional(batch, 0)) {
      outcomes ??= await outcomesOf(remote, entry)
      const commits = outcomes.get(baseOffset(batch, 0))
      if (commits === undefined && !includesUndecided) undecided += recordCount(batch, 0)
      if (!(commits ?? includesUndecided)) continue
    }
    yield batch
  }
  if (undecided > 0)
    onOmission(
      `skipped ${plural(undecided, 'record')} of transactions with an unknown outcome; --undecided includes them`
    )
}

/** For the base offset of each transactional batch whose marker is in the entry, whether it was committed. */
async function outcomesOf(remote: Requests, entry: Entry): Promise<Map<Offset, boolean>> {
  const outcomes = new Map<Offset, boolean>()
  const open = new Map<number, Offset[]>()
  // Corrupt bytes may hide a marker, so the next one may belong to a later transaction.
  for await (const batch of batchesOf(remote, entry, () => open.clear())) {
    if (!isTransactional(batch, 0)) continue
    const producer = producerId(batch, 0)
    const offsets = open.get(producer) ?? []
    if (isControl(batch, 0)) {
      open.delete(producer)
      const marker = readMarker(batch, 0)
      if (marker === null) continue
      for (const offset of offsets) outcomes.set(offset, marker.commits)
    } else {
      offsets.push(baseOffset(batch, 0))
      open.set(producer, offsets)
    }
  }
  return outcomes
}

async function* batchesOf(
  remote: Requests,
  { broker, directory, name, files }: Entry,
  onOmission: OnOmission
): AsyncGenerator<Buffer> {
  for (const { name: file, bytes: size } of files) {
    const read = async (position: number): Promise<Buffer> =>
      (await ask(remote, broker, { action: 'read', directory, name, file, position })).content
    try {
      for await (const { batch, position, length } of salvage({ size, read })) {
        if (batch !== null) yield batch
        else onOmission(`skipped ${plural(length, 'corrupt byte')} at position ${position} of ${file || 'the file'}`)
      }
    } catch (error) {
      if (!isFailure(error)) throw error
      onOmission(error.message)
    }
  }
}

async function ask(remote: Requests, broker: BrokerId, request: Request): Promise<Result> {
  const response = await remote.to(broker, describeCluster, { quarantineRequest: [request] })
  const { errorCode, errorMessage } = response
  const what = `${request.name ?? 'the quarantined data'} on broker ${broker}`
  throwIfError(errorCode, what, errorMessage, lackedOperation(request, errorCode))
  const [result] = response.quarantineResponse
  if (result === undefined) {
    const advice = "if moldau has left directories named *.cut*-stray, read them with 'moldau dump' on that machine"
    throw new MoldauError('ERR_UNSUPPORTED_VERSION', `broker ${broker} runs Apache Kafka; ${advice}`)
  }
  if (request.action === 'list' || result.failures.length === 0) return result
  throw new MoldauError('ERR_REQUEST_FAILED', `broker ${broker}: ${result.failures[0]}`)
}

function lackedOperation({ action }: Request, errorCode: number) {
  if (errorCode === ErrorCode.TOPIC_AUTHORIZATION_FAILED) return action === 'read' ? 'READ' : 'DELETE'
  return action === 'list' ? 'DESCRIBE' : 'ALTER'
}
