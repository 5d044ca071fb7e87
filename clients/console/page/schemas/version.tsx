// One version of a subject: its schema, what it refers to, and what refers to it.

import { pathOf } from '../../contract/paths.ts'
import type { SchemaVersion } from '../../contract/schemas.ts'
import { Coloured } from '../components/coloured.tsx'
import { ListStatus } from '../components/forms.tsx'
import { type Column, CopyButton, Table, Terminal } from '../components/ui.tsx'
import { useData } from '../state/api.ts'
import { linkTo } from '../state/router.ts'
import { commandLine } from '../text/terminal.ts'
import { REFRESH_MS, TYPE_NAMES } from './words.ts'

type Referrer = SchemaVersion['referrers'][number]
type Reference = SchemaVersion['references'][number]

const REFERRER_COLUMNS: readonly Column<Referrer>[] = [
  {
    name: 'Subject',
    cell: ({ subject, version }) => <a href={linkTo(['schemas', subject], { version: String(version) })}>{subject}</a>
  },
  { name: 'Version', isNumber: true, cell: each => each.version }
]
const REFERENCE_COLUMNS: readonly Column<Reference>[] = [
  { name: 'Name', cell: each => <code>{each.name}</code> },
  ...REFERRER_COLUMNS
]

export function Version({ subject, version, bootstrap }: { subject: string; version: number; bootstrap: string }) {
  const { data, error } = useData<SchemaVersion>(pathOf('subject', subject, `/versions/${version}`), 4 * REFRESH_MS)
  if (data === null) return <ListStatus data={data} error={error} />
  return (
    <>
      <div class="schema-head">
        <span>
          {TYPE_NAMES[data.type]}, id {data.id}
          {data.guid !== null && <span class="muted minor">, guid {data.guid}</span>}
        </span>
        <CopyButton label="Copy schema" text={data.text} />
      </div>
      <pre class="schema">
        <Coloured text={data.text} />
      </pre>
      <Terminal command={commandLine(bootstrap, ['schema', 'get', subject, version])} />
      <Related data={data} />
    </>
  )
}

function Related({ data: { references, referrers, hasMoreReferrers, metadata, ruleSet } }: { data: SchemaVersion }) {
  const extras = Object.entries({ Metadata: metadata, Rules: ruleSet }).filter(([, value]) => value !== undefined)
  return (
    <div class="columns">
      {references.length > 0 && (
        <section>
          <h2>References</h2>
          <Table
            label="References"
            columns={REFERENCE_COLUMNS}
            rows={references}
            keyOf={(each: Reference) => each.name}
          />
        </section>
      )}
      {referrers.length > 0 && (
        <section>
          <h2>Referenced by</h2>
          <Table
            label="Referenced by"
            columns={REFERRER_COLUMNS}
            rows={referrers}
            keyOf={(each: Referrer) => `${each.version} ${each.subject}`}
          />
          {hasMoreReferrers && <p class="muted">These are the first {referrers.length}.</p>}
        </section>
      )}
      {extras.map(([name, value]) => (
        <section key={name}>
          <h2>{name}</h2>
          <pre class="schema">{JSON.stringify(value, null, 2)}</pre>
        </section>
      ))}
    </div>
  )
}
