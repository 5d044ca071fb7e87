// The dead letters of a group of any type that wait for a redrive.
import { useEffect, useRef, useState } from 'preact/hooks'
import type { DeadLetter, DeadLetterList } from '../../contract/jobs.ts'
import { pathOf } from '../../contract/paths.ts'
import { ListStatus, SearchInput } from '../components/forms.tsx'
import { type Column, Empty, Table } from '../components/ui.tsx'
import { ReadAsText } from '../records/filter-notices.tsx'
import { queryText, useData } from '../state/api.ts'
import { filtersOf } from '../text/conditions.ts'
import { NONE, time } from '../text/format.ts'
import { ErrorText, RECORD_COLUMNS } from './job-cells.tsx'
import type { Selection } from './redrive.tsx'

const REFRESH_MS = 30_000
const SHOWN = 25

const COLUMNS: readonly Column<DeadLetter>[] = [
  ...RECORD_COLUMNS,
  { name: 'Failed', cell: each => time(each.failedMs) },
  { name: 'Attempts', isNumber: true, cell: each => each.attempts || NONE },
  { name: 'Reason', cell: each => <ErrorText text={each.reason} /> }
]

interface Props {
  readonly group: string
  readonly pending: number
  /** The search that was submitted. The page's buttons obey it too. */
  readonly filter: string
  readonly setFilter: (filter: string) => void
  /** Null if the user may not redrive. */
  readonly redrive: ((selection: Selection) => void) | null
  /** Null if the user may not dismiss. */
  readonly dismiss: ((selection: Selection) => void) | null
}

export function DeadLetterTable({ group, pending, filter, setFilter, redrive, dismiss }: Props) {
  const [typed, setTyped] = useState(filter)
  // The last id of each earlier page.
  const [passed, setPassed] = useState<readonly string[]>([])
  const filters = filtersOf(filter)
  const path = pathOf(
    'group',
    group,
    `/dead-letters${queryText({ filter: filters, limit: SHOWN, after: passed.at(-1) })}`
  )
  const { data, error, reload } = useData<DeadLetterList>(path, REFRESH_MS)
  const known = useRef(pending)
  useEffect(() => {
    // Further dead letters do not change a page that is not the last, and must not restart a long search.
    if (pending < known.current || (pending > known.current && (known.current <= SHOWN || data?.hasMore === false)))
      reload()
    known.current = pending
  }, [pending])
  const search = (event: Event): void => {
    event.preventDefault()
    setFilter(typed.trim())
    setPassed([])
    reload()
  }
  const button = ({ id, record }: DeadLetter) =>
    redrive &&
    record && (
      <button class="small" onClick={() => redrive({ ids: [id] })}>
        Redrive
      </button>
    )
  const dismissal = ({ id }: DeadLetter) =>
    dismiss && (
      <button class="small" onClick={() => dismiss({ ids: [id] })}>
        Dismiss
      </button>
    )
  const rows = data?.deadLetters ?? []
  const last = data?.hasMore ? rows.at(-1) : undefined
  return (
    <section class="jobs">
      <h2>Dead letters</h2>
      <form class="filter" role="search" aria-label="Dead letters" onSubmit={search}>
        <SearchInput label="Filter the dead letters" hint="Text, or key=customer-1" value={typed} set={setTyped} />
        <button>Search</button>
        {redrive && filter !== '' && rows.length > 0 && (
          <button type="button" onClick={() => redrive({ filters })}>
            Redrive all matches
          </button>
        )}
        {dismiss && filter !== '' && rows.length > 0 && (
          <button type="button" onClick={() => dismiss({ filters })}>
            Dismiss all matches
          </button>
        )}
      </form>
      <ReadAsText search={filter} />
      <ListStatus data={data} error={error} />
      {data !== null && rows.length === 0 && (
        <Empty title={`No ${passed.length > 0 ? 'further ' : ''}dead letter was found.`} />
      )}
      {rows.length > 0 && (
        <Table
          label="Dead letters"
          columns={[
            ...COLUMNS,
            {
              name: '',
              cell: each => (
                <>
                  {button(each)} {dismissal(each)}
                </>
              )
            }
          ]}
          rows={rows}
          keyOf={each => each.id}
        />
      )}
      {data?.hasMore && rows.length < SHOWN && <p class="muted">The search ran out of time before the end.</p>}
      {(passed.length > 0 || last !== undefined) && (
        <p>
          <button disabled={passed.length === 0} onClick={() => setPassed(passed.slice(0, -1))}>
            Previous
          </button>{' '}
          <button disabled={last === undefined} onClick={() => last && setPassed([...passed, last.id])}>
            Next
          </button>
        </p>
      )}
    </section>
  )
}
