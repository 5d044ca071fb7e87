// The history of a key: the records with exactly its bytes. It is quick because it reads only the key's partition.
import type { RecordView } from '../../contract/contract.ts'
import { binaryOf } from './bytes.ts'
import { Preview } from './preview.tsx'
import { linkFor, type RecordsProps } from './question.ts'

/** A list of records has at least this much of each key. */
const KEY_BYTES_MAX = 1024

/** Null for a record without a key. A link with the key's bytes also works after compaction has removed the record. */
export function historyLink({ topic, question }: RecordsProps, { key, partition, offset }: RecordView): string | null {
  if (key === null) return null
  const name = key.size > 0 && key.size <= KEY_BYTES_MAX ? btoa(binaryOf(key)) : `${partition}@${offset}`
  return linkFor(topic, { ...question, view: 'newest', search: '', partition: String(partition), key: name })
}

export function HistoryNotice({
  topic,
  partitions,
  question,
  example
}: RecordsProps & { example: RecordView | undefined }) {
  if (question.key === '') return null
  return (
    <div class="notice">
      <strong>
        History of{' '}
        {example ? (
          <>
            the key{' '}
            <code>
              <Preview of={example.key} />
            </code>
          </>
        ) : (
          'one key'
        )}
      </strong>
      <span>
        {partitions > 1 && question.partition !== '' && (
          <>
            Only partition {question.partition} is read. If partitions were added, or producers choose them differently,{' '}
            <a href={linkFor(topic, { ...question, partition: '' })}>search all partitions</a>.{' '}
          </>
        )}
        <a href={linkFor(topic, { ...question, partition: '', key: '' })}>Show all keys</a>
      </span>
    </div>
  )
}
