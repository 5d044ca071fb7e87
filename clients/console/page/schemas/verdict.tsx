// The result of checking a schema: whether it is compatible, and otherwise the field, who would break, and the cure.
import type { SchemaVerdict } from '../../contract/schemas.ts'
import { capital } from '../text/format.ts'
import { DiffLines } from './diff.tsx'

const NAMED_MAX = 3

export function Verdict({ verdict }: { verdict: SchemaVerdict }) {
  const { isCompatible, findings, messages, lines } = verdict
  return (
    <>
      <div class={isCompatible ? 'notice ok' : 'notice problem'} role={isCompatible ? 'status' : 'alert'}>
        <strong>{summaryOf(verdict)}</strong>
        {!isCompatible && (
          <ul>
            {findings.map(each => (
              <Finding {...each} />
            ))}
            {messages.map(each => (
              <li>{each}</li>
            ))}
          </ul>
        )}
      </div>
      {lines.length > 0 && <DiffLines lines={lines} />}
    </>
  )
}

function summaryOf({ isCompatible, registeredAs, comparedWith, findings, level }: SchemaVerdict): string {
  if (registeredAs !== null) return `This schema is already version ${registeredAs}.`
  if (comparedWith.length === 0) return 'The schema is valid. The subject has no version to compare it with.'
  if (level === 'NONE' && isCompatible) return 'The schema is valid. The level NONE accepts any change.'
  const all = comparedWith.length > NAMED_MAX ? `${comparedWith.length} versions` : comparedWith.join(', ')
  return `${isCompatible ? 'Compatible' : 'Not compatible'} with ${findings[0]?.against ?? all} (${level}).`
}

function Finding({ path, change, cure, breaks, against }: SchemaVerdict['findings'][number]) {
  const [reader, writer] = breaks === 'new readers' ? ['the new schema', against] : [against, 'the new schema']
  return (
    <li>
      {path === '' ? 'The schema' : <code>{path}</code>} {change}. Consumers with {reader} cannot read records written
      with {writer}. {capital(cure)}.
    </li>
  )
}
