// The list of groups with their lag in records and in time.

import { useContext } from 'preact/hooks'
import type { GroupList, GroupRow } from '../../contract/groups.ts'
import { SearchInput } from '../components/forms.tsx'
import { type Column, Empty, Loading, NoneYet, Problem, Table, Title } from '../components/ui.tsx'
import { queryText, useList } from '../state/api.ts'
import { OutageContext } from '../state/outage.ts'
import { linkTo, type Place, showInstead } from '../state/router.ts'
import { count, duration, plural, short } from '../text/format.ts'

const REFRESH_MS = 5000
const SHOWN = 200
/** A healthy group is up to one commit interval behind, which is 5 seconds by default. */
const KEEPING_UP_MS = 10_000

type Progress = Pick<GroupRow, 'trend' | 'lag' | 'behindMs' | 'withoutLeader' | 'isPaused'> & {
  troubles: readonly unknown[]
}

export function Trend({ group }: { group: Progress }) {
  return useContext(OutageContext) === 'total' ? 'unknown' : trendText(group)
}

/** Describes in words whether a group is catching up. */
function trendText({ trend, lag, behindMs, withoutLeader, troubles, isPaused }: Progress): string {
  if (withoutLeader > 0) return `cannot read ${plural(withoutLeader, 'partition')}`
  if (isPaused) return 'paused'
  if (troubles.length > 0) return 'needs attention'
  if (lag === 0) return 'up to date'
  if (behindMs !== null && behindMs < KEEPING_UP_MS) return 'keeping up'
  if (trend === null) return 'measuring…'
  if (Math.abs(trend) < 0.05) return 'steady'
  return trend < 0 ? `catching up, ${short(-trend)}/s` : `falling behind, ${short(trend)}/s`
}

export const typeText = (type: string): string => (type === 'share' ? 'share (queue)' : type)

const COLUMNS: readonly Column<GroupRow>[] = [
  { name: 'Group', sort: 'name', cell: each => <Name row={each} /> },
  { name: 'Type', isMinor: true, cell: each => typeText(each.type) },
  { name: 'Time lag', sort: 'behind', isNumber: true, cell: each => duration(each.behindMs) },
  { name: 'Lag', sort: 'lag', isNumber: true, cell: each => count(each.lag) },
  { name: 'Trend', isMinor: true, cell: each => <Trend group={each} /> },
  { name: 'Members', sort: 'members', isNumber: true, isMinor: true, cell: each => count(each.members) },
  { name: 'State', isMinor: true, cell: each => <State group={each} /> },
  { name: 'Topics', isMinor: true, cell: each => <span class="cut">{each.topics.join(', ')}</span> }
]

/** The troubles stand beside the name, because a narrow page leaves out the state. */
function Name({ row: { group, troubles, withoutLeader, isPaused, isInternal } }: { row: GroupRow }) {
  return (
    <>
      <a href={linkTo(['groups', group])}>{group}</a>
      {isInternal && (
        <>
          {' '}
          <span class="tag">internal</span>
        </>
      )}
      {withoutLeader > 0 && (
        <>
          {' '}
          <span class="state problem">{count(withoutLeader)} without leader</span>
        </>
      )}
      {[...(isPaused ? ['paused'] : []), ...troubles].map(each => (
        <>
          {' '}
          <span class="state warning">{each.replaceAll('-', ' ')}</span>
        </>
      ))}
    </>
  )
}

/** Kafka's names of the states, with an explanation. */
const STATES: Readonly<Record<string, string>> = {
  Stable: 'Every member has its partitions.',
  Empty: 'No member runs. The committed offsets are kept.',
  PreparingRebalance: 'The partitions are about to be reassigned. Members are joining.',
  CompletingRebalance: 'The partitions are being assigned.',
  Assigning: 'The coordinator computes a new assignment. The members continue reading.',
  Reconciling: 'Some partitions are moving to other members.',
  NotReady: 'Topics that the Streams application needs are missing or have the wrong number of partitions.'
}

/** Green only if nothing is known to be wrong: a coordinator also calls a group stable that cannot read or commit. */
export function State({
  group: { state, withoutLeader, troubles, isPaused }
}: {
  group: Progress & { state: string }
}) {
  const outage = useContext(OutageContext)
  if (outage === 'total')
    return (
      <span class="state" title={`Last known state: ${state}`}>
        unknown
      </span>
    )
  if (isPaused)
    return (
      <span class="state warning" title="The workers receive no jobs until the queue is resumed.">
        Paused
      </span>
    )
  const ofStable = outage === 'none' && withoutLeader + troubles.length === 0 ? 'ok' : ''
  const kind = state === 'Stable' ? ofStable : state === 'Empty' ? '' : 'warning'
  return (
    <span class={`state ${kind}`} title={STATES[state]}>
      {state}
    </span>
  )
}

export function GroupsPage({ place }: { place: Place }) {
  const search = place.query.get('search') ?? ''
  const sort = place.query.get('sort') ?? 'behind'
  const { data, error } = useList<GroupList>(`groups${queryText({ search, sort, limit: SHOWN })}`, REFRESH_MS)
  const outage = useContext(OutageContext)
  const show = (changes: Record<string, string>): void => {
    showInstead(linkTo(['groups'], { ...Object.fromEntries(place.query), ...changes }))
  }
  return (
    <>
      <Title text="Groups" />
      <form class="filter" role="search" onSubmit={(event: Event) => event.preventDefault()}>
        <SearchInput label="Search groups by name" value={search} set={text => show({ search: text })} />
      </form>
      {error !== null && <Problem text={error} />}
      <OutageContext.Provider value={error !== null || data?.isCurrent === false ? 'total' : outage}>
        {data === null ? error === null && <Loading /> : <List data={data} search={search} sort={sort} show={show} />}
      </OutageContext.Provider>
    </>
  )
}

interface ListProps {
  readonly data: GroupList
  readonly search: string
  readonly sort: string
  readonly show: (changes: Record<string, string>) => void
}

function List({ data: { groups, total }, search, sort, show }: ListProps) {
  const outage = useContext(OutageContext)
  if (total === 0 && outage !== 'none') {
    return (
      <Empty title="No group was found.">
        <span>A group cannot be listed while its coordinator is missing.</span>
      </Empty>
    )
  }
  if (total === 0) {
    return search === '' ? (
      <NoneYet things="groups">
        <span>A consumer with a group id creates one.</span>
      </NoneYet>
    ) : (
      <Empty title={`No group has '${search}' in its name.`} />
    )
  }
  return (
    <>
      <p class="muted" role="status">
        {plural(total, 'group')}
        {total > groups.length ? `, the first ${groups.length} are shown; search to find others` : ''}
      </p>
      {outage === 'total' && <p class="old">These figures may be old: the state of the groups is not known now.</p>}
      <Table
        label="Groups"
        columns={COLUMNS}
        rows={groups}
        keyOf={(each: GroupRow) => each.group}
        sort={sort}
        onSort={(by: string) => show({ sort: by })}
      />
    </>
  )
}
