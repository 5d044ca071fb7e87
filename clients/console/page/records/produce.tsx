// The dialog that writes a record.
import type { ComponentChildren } from 'preact'
import { useLayoutEffect, useRef, useState } from 'preact/hooks'
import type { RecordDraft } from '../../contract/contract.ts'
import { ActionDialog, Checkbox, type CommandProps } from '../components/forms.tsx'
import { Field, inputOf } from '../components/ui.tsx'
import { SchemaFields, schemaFlags, useSchemaChoices } from '../schemas/schema-choice.tsx'
import { request } from '../state/api.ts'
import { headersIn } from '../text/headers.ts'
import { commandLine, quoted } from '../text/terminal.ts'

/** The name of the event that is dispatched on `window` when a dialog that may have written records has closed. */
export const RECORDS_WRITTEN = 'records-written'

/** Returns a wrapper for a request that writes records. The list waits for the dialog to close, because the dialog of a copy
 *  is a part of the list. A request that fails may have written too. */
export function useListRefresh(): <T>(writing: Promise<T>) => Promise<T> {
  const last = useRef<Promise<unknown> | null>(null)
  const refresh = (): boolean => dispatchEvent(new Event(RECORDS_WRITTEN))
  useLayoutEffect(() => () => void last.current?.then(refresh, refresh), [])
  return writing => {
    last.current = writing
    return writing
  }
}

interface ProduceProps extends CommandProps {
  readonly topic: string
  readonly partitions: number
}

export function Produce({ topic, partitions, bootstrap, onClose }: ProduceProps) {
  const [key, setKey] = useState('')
  const [value, setValue] = useState('')
  const [headers, setHeaders] = useState('')
  const [partition, setPartition] = useState('')
  const [isDeletion, setDeletion] = useState(false)
  const schemas = useSchemaChoices(topic)
  const typedHeaders = headersIn(headers)
  const draft: RecordDraft = {
    key: key === '' ? null : key,
    value: isDeletion ? null : value,
    headers: typedHeaders.data ?? [],
    partition: partition === '' ? null : Number(partition),
    ...(key !== '' && schemas.key.choice && { keySchema: schemas.key.choice }),
    ...(!isDeletion && schemas.value.choice && { valueSchema: schemas.value.choice })
  }
  return (
    <WriteDialog
      title={`Write a record to ${topic}`}
      path={`topics/${encodeURIComponent(topic)}/records`}
      body={draft}
      command={commandOf(topic, bootstrap, draft)}
      needs={[typedHeaders, ...(key === '' ? [] : [schemas.key.lookup]), ...(isDeletion ? [] : [schemas.value.lookup])]}
      onClose={onClose}
    >
      <Field label="Key" hint="Records with the same key go to the same partition. Empty: no key">
        <input spellcheck={false} value={key} onInput={inputOf(setKey)} />
      </Field>
      {key !== '' && <SchemaFields side="Key" {...schemas.key} />}
      <Field label="Value">
        <textarea rows={8} spellcheck={false} disabled={isDeletion} value={value} onInput={inputOf(setValue)} />
      </Field>
      {!isDeletion && <SchemaFields side="Value" {...schemas.value} />}
      <Checkbox checked={isDeletion} set={setDeletion}>
        No value (deletes the key in a compacted topic)
      </Checkbox>
      <div class="fields">
        <Field label="Headers" hint="One on each line: name=value">
          <textarea rows={2} spellcheck={false} value={headers} onInput={inputOf(setHeaders)} />
        </Field>
        <Field label="Partition" hint="Empty: by the key">
          <input type="number" min="0" max={partitions - 1} value={partition} onInput={inputOf(setPartition)} />
        </Field>
      </div>
    </WriteDialog>
  )
}

interface WriteProps {
  readonly title: string
  readonly path: string
  readonly body: object
  readonly command: string | null
  /** What the body cannot be built without, such as the schemas of the topic. */
  readonly needs: readonly { readonly data: unknown; readonly error: string | null }[]
  readonly onClose: () => void
  readonly children?: ComponentChildren
}

/** Browsers offer `randomUUID` only over HTTPS and on localhost. */
const newWriteId = (): string => crypto.getRandomValues(new Uint32Array(4)).join('-')

/** Stays open after a write, so that the user can write further records. */
export function WriteDialog({ path, body, command, ...form }: WriteProps) {
  const withRefresh = useListRefresh()
  // The id stays until a write is known to have succeeded, so the broker recognizes a repeated attempt.
  const writeId = useRef(newWriteId())
  const write = async (): Promise<void> => {
    await withRefresh(request<void>('POST', path, { ...body, writeId: writeId.current }))
    writeId.current = newWriteId()
  }
  const isComplete = form.needs.every(each => each.data !== null)
  return (
    <ActionDialog
      {...form}
      verb="Write"
      command={command !== null && isComplete ? command : []}
      action={write}
      success={{ text: 'Written', input: body }}
    />
  )
}

function commandOf(topic: string, bootstrap: string, draft: RecordDraft): string {
  const { key = null, value, headers = [], partition, keySchema, valueSchema } = draft
  const options = { '-p': partition, ...schemaFlags('--key-', keySchema), ...schemaFlags('--', valueSchema) }
  // `moldau produce` reads one record per line, so a value with several lines is written as JSON.
  if (value === null || value.includes('\n')) {
    const json = JSON.stringify({ key, value, headers })
    return `printf '%s\\n' ${quoted(json)} | ${commandLine(bootstrap, ['produce', topic, '--json'], options)}`
  }
  const all = { '-k': key, ...options, '-H': headers.map(each => `${each.key}=${each.value ?? ''}`) }
  return `printf '%s\\n' ${quoted(value)} | ${commandLine(bootstrap, ['produce', topic], all)}`
}
