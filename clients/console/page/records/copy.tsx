// The dialog that writes a record again. It sends only what the user has changed, and all else keeps its bytes.
import { useEffect, useRef, useState } from 'preact/hooks'
import type { Bytes, CopyChanges, RecordView } from '../../contract/contract.ts'
import { Checkbox, type CommandProps, TextField } from '../components/forms.tsx'
import { Field, inputOf } from '../components/ui.tsx'
import { type ChoiceProps, SchemaFields, schemaFlags, useSchemaChoices } from '../schemas/schema-choice.tsx'
import { bytes, plural } from '../text/format.ts'
import { headersIn } from '../text/headers.ts'
import { commandLine, quoted } from '../text/terminal.ts'
import { visible } from '../text/visible.ts'
import { isWhole } from './bytes.ts'
import { Preview } from './preview.tsx'
import { WriteDialog } from './produce.tsx'

/** A longer record is of no use in a command line. */
const COMMAND_LENGTH_MAX = 4096

type Side = 'Key' | 'Value'

interface CopyProps extends CommandProps {
  readonly topic: string
  readonly original: RecordView
}

export function CopyDialog({ topic, bootstrap, original, onClose }: CopyProps) {
  const schemas = useSchemaChoices(topic, original)
  const key = usePart('Key', original.key, schemas.key)
  const value = usePart('Value', original.value, schemas.value)
  const [dropHeaders, setDropHeaders] = useState<number[]>([])
  const [added, setAdded] = useState('')
  const [partition, setPartition] = useState('')
  const addedHeaders = headersIn(added)
  const changes: CopyChanges = {
    ...(key.change !== undefined && { key: key.change }),
    ...(value.change !== undefined && { value: value.change }),
    ...(key.encoding && { keySchema: key.encoding }),
    ...(value.encoding && { valueSchema: value.encoding }),
    ...(partition !== '' && { partition: Number(partition) }),
    originalMs: original.timestamp,
    dropHeaders,
    addHeaders: addedHeaders.data ?? []
  }
  return (
    <WriteDialog
      title={`Write a copy to ${topic}`}
      path={`topics/${encodeURIComponent(topic)}/partitions/${original.partition}/records/${original.offset}/copy`}
      body={changes}
      command={commandOf(topic, bootstrap, original, changes)}
      needs={[
        addedHeaders,
        ...[key, value].flatMap(each => (typeof each.change === 'string' ? each.schema.lookup : []))
      ]}
      onClose={onClose}
    >
      <p class="muted">What you do not change keeps its bytes. The copy gets the current time.</p>
      <PartFields {...key} />
      <PartFields {...value} />
      <KeptHeaders original={original} dropped={dropHeaders} setDropped={setDropHeaders} />
      <div class="fields">
        <Field label="Add headers" hint="One on each line: name=value">
          <textarea rows={2} spellcheck={false} value={added} onInput={inputOf(setAdded)} />
        </Field>
        <TextField
          label="Partition"
          type="number"
          hint={key.change === undefined ? `Empty: ${original.partition}, as the original` : 'Empty: by the new key'}
          value={partition}
          set={setPartition}
        />
      </div>
    </WriteDialog>
  )
}

/** Null if a text field cannot hold these bytes. With a schema, they are edited as their JSON. */
function editableText(original: Bytes | null): string | null {
  if (original === null) return ''
  const content = original.schema?.subject ? original.decoded : original
  if (content?.text === undefined || !isWhole(content)) return null
  return visible(content.text) === content.text ? content.text : null
}

/** `change` is undefined while the key or value is that of the original. */
function usePart(side: Side, original: Bytes | null, schema: ChoiceProps) {
  const [typed, setTyped] = useState<string | null>(null)
  const [isNull, setNull] = useState(original === null)
  const before = editableText(original)
  const text = typed ?? before
  const isSame = isNull ? original === null : original !== null && text === before && !schema.isChanged
  const wanted = isNull ? null : text
  const change = isSame ? undefined : wanted
  const encoding = typeof change === 'string' ? schema.choice : null
  return { side, original, schema, text, setTyped, isNull, setNull, change, encoding }
}

function PartFields({ side, original, schema, text, setTyped, isNull, setNull }: ReturnType<typeof usePart>) {
  const area = useRef<HTMLTextAreaElement>(null)
  const [isReplaced, setReplaced] = useState(false)
  useEffect(() => {
    if (isReplaced) area.current?.focus()
  }, [isReplaced])
  const replace = (): void => {
    setTyped('')
    setReplaced(true)
  }
  return (
    <div class="part">
      {text === null && !isNull ? (
        <div class="field">
          <span>{side}</span>
          {bytes(original?.size)}, copied unchanged.{' '}
          <button type="button" class="small" onClick={replace}>
            Replace the {side.toLowerCase()}
          </button>
        </div>
      ) : (
        <Field label={side} hint={text?.includes('\r') ? 'Editing turns its line ends into LF' : undefined}>
          <textarea
            ref={area}
            rows={side === 'Key' ? 1 : 5}
            spellcheck={false}
            disabled={isNull}
            value={isNull ? '' : (text ?? '')}
            onInput={inputOf(setTyped)}
          />
        </Field>
      )}
      {text !== null && !isNull && <SchemaFields side={side} {...schema} />}
      <Checkbox checked={isNull} set={setNull}>
        {side === 'Key' ? 'No key' : 'No value (deletes the key in a compacted topic)'}
      </Checkbox>
    </div>
  )
}

function KeptHeaders(props: { original: RecordView; dropped: number[]; setDropped: (dropped: number[]) => void }) {
  const { original, dropped, setDropped } = props
  if (original.headers.length === 0) return null
  const toggle = (index: number): void =>
    setDropped(dropped.includes(index) ? dropped.filter(each => each !== index) : [...dropped, index])
  return (
    <fieldset class="choices">
      <legend>Keep these headers</legend>
      {original.headers.map(({ key, value }, index) => (
        <Checkbox checked={!dropped.includes(index)} set={() => toggle(index)}>
          <code>
            {key}=<Preview of={value} />
          </code>
        </Checkbox>
      ))}
      {original.moreHeaders !== undefined && (
        <span class="muted">and {plural(original.moreHeaders, 'further header')}</span>
      )}
    </fieldset>
  )
}

/** Null if the record is too large for a command. */
function commandOf(topic: string, bootstrap: string, original: RecordView, changes: CopyChanges): string | null {
  const sides = ['key', 'value'] as const
  const outdated = sides.filter(side => changes[side] !== undefined).map(side => `__${side}_schema_id`)
  const headers = original.headers.filter(
    (each, index) => !changes.dropHeaders?.includes(index) && !outdated.includes(each.key)
  )
  const kept = [
    ...sides.filter(side => changes[side] === undefined).map(side => original[side]),
    ...headers.map(each => each.value)
  ]
  if (original.moreHeaders !== undefined || kept.some(each => each !== null && !isWhole(each))) return null
  const jsonOf = (of: Bytes | null) => of && (of.text ?? { base64: of.base64 })
  const { key = jsonOf(original.key), value = jsonOf(original.value), addHeaders = [] } = changes
  const line = JSON.stringify({
    key,
    value,
    headers: [...headers.map(each => ({ key: each.key, value: jsonOf(each.value) })), ...addHeaders]
  })
  if (line.length > COMMAND_LENGTH_MAX) return null
  const command = commandLine(bootstrap, ['produce', topic, '--json'], {
    '-p': changes.partition ?? (changes.key === undefined ? original.partition : null),
    ...schemaFlags('--key-', changes.keySchema),
    ...schemaFlags('--', changes.valueSchema)
  })
  return `printf '%s\\n' ${quoted(line)} | ${command}`
}
