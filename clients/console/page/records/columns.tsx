// The choice of the fields that a list of records shows as columns.
import { useState } from 'preact/hooks'
import { isArray, isObject, type Json } from '../../../../protocol/schema-formats/base/json-tree.ts'
import { FilterRefusal, quoted } from '../../../operations/records/filter/syntax.ts'
import { COLUMNS_MAX, parseColumns } from '../../contract/columns.ts'
import type { RecordView } from '../../contract/contract.ts'
import { ActionDialog, Checkbox, TextField } from '../components/forms.tsx'
import { goTo } from '../state/router.ts'
import { Mistake } from './filter-notices.tsx'
import { parsedJson } from './json.tsx'
import { linkFor, type RecordsProps } from './question.ts'

const SAMPLED = 50
const OFFERED_MAX = 100
const DEPTH_MAX = 5

type Props = RecordsProps & { readonly records: readonly RecordView[] }

export function columnsIn(typed: string): { names: readonly string[]; refusal: FilterRefusal | null } {
  try {
    return { names: parseColumns(typed).map(each => each.typed), refusal: null }
  } catch (error) {
    if (error instanceof FilterRefusal) return { names: [], refusal: error }
    throw error
  }
}

export function ColumnsButton(props: Props) {
  const [isOpen, setOpen] = useState(false)
  return (
    <>
      <button class="small" onClick={() => setOpen(true)}>
        Columns
      </button>
      {isOpen && <ColumnsDialog {...props} onClose={() => setOpen(false)} />}
    </>
  )
}

function ColumnsDialog({ topic, question, records, onClose }: Props & { onClose: () => void }) {
  const [typed, setTyped] = useState(question.columns)
  // New records of a live view must not move the boxes.
  const [offered] = useState(() => fieldsIn(records))
  const { names, refusal } = columnsIn(typed)
  const toggle = (name: string): void =>
    setTyped((names.includes(name) ? names.filter(each => each !== name) : [...names, name]).join(', '))
  const show = async (): Promise<void> => {
    onClose()
    goTo(linkFor(topic, { ...question, columns: names.join(', ') }))
  }
  return (
    <ActionDialog
      title="Show fields as columns"
      verb="Show"
      isIncomplete={refusal !== null}
      command={[]}
      action={show}
      onClose={onClose}
    >
      <fieldset class="choices" disabled={refusal !== null}>
        <legend>Fields of the listed records</legend>
        {offered.map(name => (
          <Checkbox
            key={name}
            checked={names.includes(name)}
            disabled={names.length === COLUMNS_MAX && !names.includes(name)}
            set={() => toggle(name)}
          >
            <code>{name}</code>
          </Checkbox>
        ))}
      </fieldset>
      <TextField
        label="Columns"
        hint={`Up to ${COLUMNS_MAX}, such as value.items[0].sku, header:source. Empty: the whole value`}
        value={typed}
        set={setTyped}
      />
      {refusal !== null && (
        <Mistake
          title="These columns cannot be read."
          level="warning"
          mistake={{ error: refusal.message, filter: typed, position: refusal.position }}
        />
      )}
    </ActionDialog>
  )
}

const nameText = (name: string): string => (/^[\p{L}\d_-]+$/u.test(name) ? name : quoted(name))

function fieldsIn(records: readonly RecordView[]): readonly string[] {
  const found = records.slice(0, SAMPLED).flatMap(record => {
    const ofJson = (['key', 'value'] as const).flatMap(side => {
      const text = (record[side]?.decoded ?? record[side])?.text ?? ''
      return pathsIn(parsedJson(text), side, 0).filter(each => each !== side)
    })
    return [...ofJson, ...record.headers.map(each => `header:${nameText(each.key)}`)]
  })
  return [...new Set(['value', ...found])].slice(0, OFFERED_MAX)
}

function pathsIn(value: Json | undefined, path: string, depth: number): readonly string[] {
  if (!(isObject(value) || isArray(value)) || depth === DEPTH_MAX) return [path]
  if (isArray(value)) return value.flatMap(each => pathsIn(each, path, depth + 1))
  return [...value].flatMap(([name, each]) => pathsIn(each, `${path}.${nameText(name)}`, depth + 1))
}
