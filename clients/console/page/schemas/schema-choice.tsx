// The part of the dialog for writing a record that chooses the subject for the key or for the value.

import { useState } from 'preact/hooks'
import type { RecordView, SchemaChoice } from '../../contract/contract.ts'
import { pathOf } from '../../contract/paths.ts'
import type { SchemaVersion, SubjectsOfTopic } from '../../contract/schemas.ts'
import { Coloured } from '../components/coloured.tsx'
import { TextField } from '../components/forms.tsx'
import { Field, inputOf } from '../components/ui.tsx'
import { useData } from '../state/api.ts'
import { REFRESH_MS, TYPE_NAMES } from './words.ts'

export interface ChoiceProps {
  /** Null while they are not known. */
  readonly subjects: SubjectsOfTopic | null
  /** Null writes the text as it is. */
  readonly choice: SchemaChoice | null
  /** Whether the user has chosen another schema than the one that was offered. */
  readonly isChanged: boolean
  /** Without data while the choice depends on subjects that are not known. */
  readonly lookup: { readonly data: unknown; readonly error: string | null }
  readonly set: (choice: SchemaChoice | null) => void
}

const KNOWN = { data: true, error: null }

type Side = { readonly side: 'Key' | 'Value' }

/** Until the user chooses, a copy has the schemas of its original, and a new record those of `TOPIC-key` and
 *  `TOPIC-value`. */
export function useSchemaChoices(topic: string, like?: RecordView): Record<'key' | 'value', ChoiceProps> {
  const { data: subjects, error } = useData<SubjectsOfTopic>(pathOf('topic', topic, '/subjects'), 4 * REFRESH_MS)
  const [chosen, setChosen] = useState<{ key?: SchemaChoice | null; value?: SchemaChoice | null }>({})
  const usual = (side: 'key' | 'value'): SchemaChoice | null => {
    const { subject, version } = like?.[side]?.schema ?? {}
    const message = like?.[side]?.message
    if (like?.[side]) return subject && version ? { subject, version, ...(message && { message }) } : null
    return subjects?.subjects.some(each => each.subject === `${topic}-${side}`) ? { subject: `${topic}-${side}` } : null
  }
  const propsOf = (side: 'key' | 'value'): ChoiceProps => ({
    subjects,
    choice: chosen[side] === undefined ? usual(side) : chosen[side],
    isChanged: chosen[side] !== undefined && JSON.stringify(chosen[side]) !== JSON.stringify(usual(side)),
    lookup: subjects !== null || chosen[side] !== undefined || like?.[side] ? KNOWN : { data: null, error },
    set: choice => setChosen({ ...chosen, [side]: choice })
  })
  return { key: propsOf('key'), value: propsOf('value') }
}

export function SchemaFields({ side, subjects, choice, lookup, set }: ChoiceProps & Side) {
  // A user who may write, but may not read the registry, never gets the subjects.
  if (lookup.error !== null)
    return (
      <button type="button" class="small" onClick={() => set(null)}>
        The schemas are not known: take the {side.toLowerCase()} as text
      </button>
    )
  const own = new Set([...(subjects?.subjects ?? []).map(each => each.subject), ...(choice ? [choice.subject] : [])])
  const others = (subjects?.others ?? []).filter(each => !own.has(each))
  if (own.size + others.length === 0) return null
  const option = (subject: string) => (
    <option key={subject} value={subject}>
      JSON, encoded with {subject}
    </option>
  )
  return (
    <>
      <Field label={`Write the ${side.toLowerCase()} as`}>
        <select value={choice?.subject ?? ''} onChange={inputOf(subject => set(subject === '' ? null : { subject }))}>
          <option value="">Text, unchanged</option>
          {[...own, ...others].map(option)}
        </select>
      </Field>
      {choice !== null && <Chosen side={side} choice={choice} set={set} />}
    </>
  )
}

function Chosen({ side, choice, set }: Pick<ChoiceProps, 'set'> & Side & { choice: SchemaChoice }) {
  const { message = '', ...place } = choice
  const path = pathOf('subject', choice.subject, `/versions/${choice.version ?? 'latest'}`)
  const { data } = useData<SchemaVersion>(path, REFRESH_MS)
  if (data === null) return null
  return (
    <>
      <details class="field">
        <summary>
          {TYPE_NAMES[data.type]}, version {data.version}
        </summary>
        <pre class="schema" tabindex={0}>
          <Coloured text={data.text} />
        </pre>
      </details>
      {data.type === 'PROTOBUF' && (
        <TextField
          label={`Message of the ${side.toLowerCase()}`}
          hint="Empty: the first message of the schema"
          value={message}
          set={text => set(text === '' ? place : { ...place, message: text })}
        />
      )}
    </>
  )
}

/** The options of `moldau produce` that make the same choice. */
export function schemaFlags(
  prefix: '--' | '--key-',
  choice: SchemaChoice | undefined
): Record<string, string | number | undefined> {
  return {
    [`${prefix}schema`]: choice?.subject,
    [`${prefix}schema-version`]: choice?.version,
    [`${prefix}message`]: choice?.message
  }
}
