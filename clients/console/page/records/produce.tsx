// The dialog that writes a record.
import type { ComponentChildren } from 'preact'
import { useEffect, useRef, useState } from 'preact/hooks'
import type { RecordDraft } from '../../contract/contract.ts'
import { Dialog, Field, inputOf, Problem, Terminal, useAction } from '../components/ui.tsx'
import { SchemaFields, schemaFlags, useSchemaChoices } from '../schemas/schema-choice.tsx'
import { request } from '../state/api.ts'
import { commandLine, quoted } from '../text/terminal.ts'

interface ProduceProps {
  readonly topic: string
  readonly partitions: number
  readonly bootstrap: string
  readonly onClose: () => void
}

export function Produce({ topic, partitions, bootstrap, onClose }: ProduceProps) {
  const [key, setKey] = useState('')
  const [value, setValue] = useState('')
  const [headers, setHeaders] = useState('')
  const [partition, setPartition] = useState('')
  const [isDeletion, setDeletion] = useState(false)
  const schemas = useSchemaChoices(topic)
  const draft: RecordDraft = {
    key: key === '' ? null : key,
    value: isDeletion ? null : value,
    headers: headersIn(headers),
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
      <label class="check">
        <input type="checkbox" checked={isDeletion} onChange={() => setDeletion(!isDeletion)} />
        No value (deletes the key in a compacted topic)
      </label>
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
  readonly onClose: () => void
  readonly children?: ComponentChildren
}

/** Stays open after a write, so that the user can write further records. */
export function WriteDialog({ title, path, body, command, onClose, children }: WriteProps) {
  const [written, setWritten] = useState(0)
  const { isBusy, error, run } = useAction()
  const outcome = useRef<HTMLDivElement>(null)
  useEffect(() => {
    if (written > 0 || error !== null) outcome.current?.scrollIntoView({ block: 'center' })
  }, [written, error])
  const submit = (event: Event): void => {
    event.preventDefault()
    if (isBusy) return
    void run(async () => {
      await request('POST', path, body)
      setWritten(written + 1)
    })
  }
  return (
    <Dialog title={title} onClose={onClose}>
      <form onSubmit={submit}>
        {children}
        <div ref={outcome}>
          {error !== null && <Problem text={error} />}
          {written > 0 && error === null && (
            <p class="notice ok" role="status">
              Written{written > 1 ? ` (${written} times)` : ''}.
            </p>
          )}
        </div>
        {command !== null && <Terminal command={command} />}
        <footer>
          <button class="main" aria-disabled={isBusy}>
            Write
          </button>
        </footer>
      </form>
    </Dialog>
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

export function headersIn(text: string): { key: string; value: string | null }[] {
  return text
    .split('\n')
    .filter(each => each.trim() !== '')
    .map(line => {
      const at = line.indexOf('=')
      return at < 0 ? { key: line.trim(), value: null } : { key: line.slice(0, at).trim(), value: line.slice(at + 1) }
    })
}
