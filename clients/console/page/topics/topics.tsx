// The list of topics. Searching, sorting and paging are done by the broker.

import { useContext } from 'preact/hooks'
import type { TopicList, TopicRow } from '../../contract/contract.ts'
import { Checkbox, SearchInput } from '../components/forms.tsx'
import { type Column, Empty, Loading, NoneYet, Problem, Table, Title, useDialog } from '../components/ui.tsx'
import { queryText, useList } from '../state/api.ts'
import { OutageContext } from '../state/outage.ts'
import { usePermissions } from '../state/permissions.ts'
import { linkTo, type Place, showInstead } from '../state/router.ts'
import { bytes, count, perSecond, plural, short } from '../text/format.ts'
import { CreateTopic } from './create-topic.tsx'
import { DeletedTopics } from './deleted-topics.tsx'

const PAGE = 100
const REFRESH_MS = 5000

/** Records are counted from offsets, which include transaction markers, aborted records and those that compaction removed. */
export const RECORDS = 'Records, at most'

const COLUMNS: readonly Column<TopicRow>[] = [
  { name: 'Topic', sort: 'name', cell: each => <Name row={each} /> },
  { name: RECORDS, isNumber: true, cell: each => count(each.records) },
  {
    name: 'New records',
    sort: 'records',
    isNumber: true,
    isMinor: true,
    cell: each => perSecond(short(each.recordsIn))
  },
  { name: 'Size of all replicas', sort: 'bytes', isNumber: true, cell: each => <Size row={each} /> },
  { name: 'Partitions', sort: 'partitions', isNumber: true, isMinor: true, cell: each => count(each.partitions) },
  { name: 'Replicas', isNumber: true, isMinor: true, cell: each => count(each.replicas) },
  { name: 'Groups', isNumber: true, isMinor: true, cell: each => count(each.groups) }
]
const STATE: Column<TopicRow> = { name: 'State', cell: each => <State topic={each} /> }
const UNKNOWN_STATE: Column<TopicRow> = { name: 'State', cell: () => <span class="state">unknown</span> }

function Size({ row }: { row: TopicRow }) {
  return (
    <>
      {bytes(row.bytes)}
      {row.storeBytes !== undefined && <small>+ {bytes(row.storeBytes)} in the object store</small>}
    </>
  )
}

function Name({ row: { topic, isCompacted, isInternal, mirror } }: { row: TopicRow }) {
  return (
    <>
      <a href={linkTo(['topics', topic])}>{topic}</a> {isCompacted && <span class="tag">compacted</span>}{' '}
      {isInternal && <span class="tag">internal</span>}
      {mirror !== undefined && (
        <span class="tag" title={`Read-only: mirror ${mirror} copies it`}>
          mirrored
        </span>
      )}
    </>
  )
}

export function State({ topic }: { topic: Pick<TopicRow, 'withoutLeader' | 'outOfSync'> }) {
  const { withoutLeader, outOfSync } = topic
  if (withoutLeader > 0) return <span class="state problem">{count(withoutLeader)} without leader</span>
  if (outOfSync > 0) return <span class="state warning">{count(outOfSync)} under-replicated</span>
  return <span class="state ok">in sync</span>
}

export function TopicsPage({ place, bootstrap }: { place: Place; bootstrap: string }) {
  const may = usePermissions()
  const search = place.query.get('search') ?? ''
  const sort = place.query.get('sort') ?? 'name'
  const internal = place.query.has('internal')
  const shown = Number(place.query.get('shown') ?? PAGE)
  const { data, error, reload } = useList<TopicList>(
    `topics${queryText({ search, sort, internal, limit: Math.min(1000, shown) })}`,
    REFRESH_MS
  )
  const [isCreating, setCreating, close] = useDialog<true>(reload)
  const show = (changes: Record<string, string>): void => {
    showInstead(linkTo(['topics'], { ...Object.fromEntries(place.query), ...changes }))
  }
  return (
    <>
      <Title text="Topics">
        {(may.cluster('CREATE') || may.someTopic('CREATE')) && (
          <button class="main" onClick={() => setCreating(true)}>
            Create a topic
          </button>
        )}
      </Title>
      <form class="filter" role="search" onSubmit={(event: Event) => event.preventDefault()}>
        <SearchInput label="Search topics by name" value={search} set={text => show({ search: text, shown: '' })} />
        <Checkbox checked={internal} set={() => show({ internal: internal ? '' : 'yes' })}>
          internal topics
        </Checkbox>
      </form>
      {error !== null && <Problem text={error} />}
      {data === null ? error === null && <Loading /> : <List data={data} search={search} sort={sort} show={show} />}
      <DeletedTopics matches={name => name.toLowerCase().includes(search.trim().toLowerCase())} bootstrap={bootstrap} />
      {isCreating && <CreateTopic bootstrap={bootstrap} onClose={close} />}
    </>
  )
}

interface ListProps {
  readonly data: TopicList
  readonly search: string
  readonly sort: string
  readonly show: (changes: Record<string, string>) => void
}

function List({ data: { topics, total, hasController }, search, sort, show }: ListProps) {
  const isKnown = useContext(OutageContext) !== 'total' && hasController
  if (total === 0) {
    return search === '' ? (
      <NoneYet things="topics">
        <span>A producer that writes to a new topic creates it, unless that is switched off.</span>
      </NoneYet>
    ) : (
      <Empty title={`No topic has '${search}' in its name.`} />
    )
  }
  const more = total - topics.length
  return (
    <>
      <p class="muted" role="status">
        {plural(total, 'topic')}
      </p>
      <Table
        label="Topics"
        columns={[...COLUMNS, isKnown ? STATE : UNKNOWN_STATE]}
        rows={topics}
        keyOf={(each: TopicRow) => each.topic}
        sort={sort}
        onSort={(by: string) => show({ sort: by })}
      />
      {more > 0 && topics.length < 1000 && (
        <button onClick={() => show({ shown: String(topics.length * 3) })}>
          Show more of {plural(more, 'further topic')}
        </button>
      )}
      {more > 0 && topics.length >= 1000 && <p class="muted">Search to find the other {count(more)}.</p>}
    </>
  )
}
