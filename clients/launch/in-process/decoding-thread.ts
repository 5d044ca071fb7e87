// Adds decoded keys and values to the records that a test reads. The test's thread is also that of its brokers, and no
// code of a schema may run there, so another thread decodes.

import type {
  CallRegistry,
  RegistryRequest,
  RegistryResponse
} from '../../../broker/features/schemas/registry/calls.ts'
import { Thread, threadProgram } from '../../../broker/runtime/thread.ts'
import { isArray, isObject, type Json, JsonNumber, parseJson } from '../../../protocol/schema-formats/base/json-tree.ts'
import type { TopicRecord } from '../../operations/records/topic-record.ts'
import { type Decoding, frameOf, SIDES } from '../../operations/schemas/decoder.ts'
import type { SchemaName } from '../../operations/schemas/record-schemas.ts'

/** The further fields are there only if the key or value names a schema. */
export interface DecodedRecord extends TopicRecord {
  /** As JSON.parse would give it, except that a whole number beyond 2^53 is a bigint. */
  readonly decodedKey?: unknown
  readonly decodedValue?: unknown
  readonly keySchema?: SchemaName
  readonly valueSchema?: SchemaName
  /** Why the key could not be decoded. */
  readonly keyProblem?: string
  readonly valueProblem?: string
}

export interface Task {
  readonly topic: string
  readonly records: readonly Pick<TopicRecord, 'key' | 'value' | 'headers'>[]
}

export type ToThread = RegistryResponse | { readonly problem: string }
/** `decodings` is JSON, because under jest the objects of a message would not be those of the test's context. */
export type FromThread = { readonly request: RegistryRequest } | { readonly decodings: string }

const PROGRAM = threadProgram('decoding-worker', import.meta.url)

export async function withDecoded(
  call: CallRegistry,
  topic: string,
  all: readonly TopicRecord[]
): Promise<readonly DecodedRecord[]> {
  const records = all.filter(each => SIDES.some(side => frameOf(each, side) !== null))
  if (records.length === 0) return all
  const task = { topic, records: records.map(({ key, value, headers }) => ({ key, value, headers })) }
  const decodings: readonly (readonly (Decoding | null)[])[] = JSON.parse(await inThread(call, task))
  const byRecord = new Map(records.map((each, index) => [each, decodings[index]]))
  return all.map(each => {
    const [key, value] = byRecord.get(each) ?? []
    return {
      ...each,
      ...(key?.json !== undefined && { decodedKey: valueOfJson(parseJson(key.json)) }),
      ...(key?.schema && { keySchema: key.schema }),
      ...(key?.problem !== undefined && { keyProblem: key.problem }),
      ...(value?.json !== undefined && { decodedValue: valueOfJson(parseJson(value.json)) }),
      ...(value?.schema && { valueSchema: value.schema }),
      ...(value?.problem !== undefined && { valueProblem: value.problem })
    }
  })
}

function inThread(call: CallRegistry, task: Task): Promise<string> {
  return new Promise((resolve, reject) => {
    // A message after the end would start the thread again.
    const answer = (message: ToThread): void => {
      if (thread.isRunning) thread.post(message)
    }
    const thread: Thread<ToThread, FromThread> = new Thread({
      program: PROGRAM,
      // The flags of the test, such as its loaders, are not meant for this program.
      inheritsFlags: false,
      data: () => task,
      onMessage: message => {
        if ('decodings' in message) thread.end().then(() => resolve(message.decodings), reject)
        else call(message.request).then(answer, (error: Error) => answer({ problem: error.message }))
      },
      onError: reject
    })
    thread.start()
    thread.keepProcessAlive(true)
  })
}

function valueOfJson(json: Json): unknown {
  if (isArray(json)) return json.map(valueOfJson)
  if (isObject(json)) return Object.fromEntries([...json].map(([name, each]) => [name, valueOfJson(each)]))
  if (!(json instanceof JsonNumber)) return json
  const number = Number(json.text)
  return Number.isSafeInteger(number) || !/^-?\d+$/.test(json.text) ? number : BigInt(json.text)
}
