// The dialog that writes a record. It can be prefilled with an existing record.
import { useState } from 'preact/hooks'
import type { RecordDraft, RecordView } from '../../contract/contract.ts'
import { Dialog, Field, inputOf, Problem, Terminal, useAction } from '../components/ui.tsx'
import { request } from '../state/api.ts'
import { commandLine, quoted } from '../text/terminal.ts'

interface ProduceProps {
  readonly topic: string
  readonly partitions: number
  readonly bootstrap: string
  readonly onClose: () => void
  /** A record with which the dialog is prefilled. */
  readonly like?: RecordView
}

export function Produce({ topic, partitions, bootstrap, onClose, like }: ProduceProps) {
  const [key, setKey] = useState(like?.key?.text ?? '')
  const [value, setValue] = useState(like?.value?.text ?? '')
  const [headers, setHeaders] = useState(
    (like?.headers ?? []).map(each => `${each.key}=${each.value?.text ?? ''}`).join('\n')
  )
  const [partition, setPartition] = useState('')
  const [isDeletion, setDeletion] = useState(false)
  const [written, setWritten] = useState(0)
  const { isBusy, error, run } = useAction()
  const parsed = headersIn(headers)
  const draft: RecordDraft = {
    key: key === '' ? null : key,
    value: isDeletion ? null : value,
    headers: parsed,
    partition: partition === '' ? null : Number(partition)
  }
  const submit = (event: Event): void => {
    event.preventDefault()
    void run(async () => {
      await request('POST', `topics/${encodeURIComponent(topic)}/records`, draft)
      setWritten(written + 1)
    })
  }
  const options = { '-k': key, '-p': partition, '-H': parsed.map(each => `${each.key}=${each.value ?? ''}`) }
  // `moldau produce` reads one record per line, so a value with several lines is written as JSON.
  const isLine = !isDeletion && !value.includes('\n')
  const json = JSON.stringify({ key: draft.key ?? null, value: draft.value, headers: parsed })
  const command = isLine
    ? `printf '%s\\n' ${quoted(value)} | ${commandLine(bootstrap, ['produce', topic], options)}`
    : `printf '%s\\n' ${quoted(json)} | ${commandLine(bootstrap, ['produce', topic, '--json'], { '-p': partition })}`
  return (
    <Dialog title={`Write a record to ${topic}`} onClose={onClose}>
      <form onSubmit={submit}>
        <Field label="Key" hint="Records with the same key go to the same partition. Empty: no key">
          <input spellcheck={false} value={key} onInput={inputOf(setKey)} />
        </Field>
        <Field label="Value">
          <textarea rows={8} spellcheck={false} disabled={isDeletion} value={value} onInput={inputOf(setValue)} />
        </Field>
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
        {error !== null && <Problem text={error} />}
        {written > 0 && error === null && (
          <p class="notice ok" role="status">
            Written{written > 1 ? ` (${written} times)` : ''}.
          </p>
        )}
        <Terminal command={command} />
        <footer>
          <button class="main" disabled={isBusy}>
            Write
          </button>
        </footer>
      </form>
    </Dialog>
  )
}

function headersIn(text: string): { key: string; value: string | null }[] {
  return text
    .split('\n')
    .filter(each => each.trim() !== '')
    .map(line => {
      const at = line.indexOf('=')
      return at < 0 ? { key: line.trim(), value: null } : { key: line.slice(0, at).trim(), value: line.slice(at + 1) }
    })
}
