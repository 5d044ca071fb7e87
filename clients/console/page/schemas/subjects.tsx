// Lists of subjects: all of them, and those of one topic.

import { pathOf } from '../../contract/paths.ts'
import type { SubjectList, SubjectRow, SubjectsOfTopic } from '../../contract/schemas.ts'
import { ListStatus, SearchInput } from '../components/forms.tsx'
import { type Column, Empty, NoneYet, Table, Terminal, Title } from '../components/ui.tsx'
import { queryText, useData, useList } from '../state/api.ts'
import { type May, usePermissions } from '../state/permissions.ts'
import { linkTo, type Place, showInstead } from '../state/router.ts'
import { capital, count, plural } from '../text/format.ts'
import { commandLine } from '../text/terminal.ts'
import { RegisterButton } from './register.tsx'
import { REFRESH_MS, TYPE_NAMES } from './words.ts'

const PAGE = 50
const LISTED_MAX = 500

const COLUMNS: readonly Column<SubjectRow>[] = [
  { name: 'Subject', cell: each => <a href={linkTo(['schemas', each.subject])}>{each.subject}</a> },
  { name: 'Type', cell: each => TYPE_NAMES[each.type] },
  { name: 'Latest version', isNumber: true, cell: each => each.version },
  { name: 'Id', isNumber: true, isMinor: true, cell: each => each.id },
  {
    name: 'Compatibility',
    isMinor: true,
    cell: ({ compatibility }) => <span class={compatibility.isSetHere ? '' : 'muted'}>{compatibility.level}</span>
  }
]
const TOPIC: Column<SubjectRow> = {
  name: 'Topic',
  isMinor: true,
  cell: ({ topic }) => topic !== null && <a href={linkTo(['topics', topic])}>{topic}</a>
}

export function SubjectsPage({ place, bootstrap }: { place: Place; bootstrap: string }) {
  const search = place.query.get('search') ?? ''
  const limit = Math.min(LISTED_MAX, Number(place.query.get('shown')) || PAGE)
  const list = useList<SubjectList>(`subjects${queryText({ search: search.trim(), limit })}`, REFRESH_MS)
  const may = usePermissions()
  const mayRegister = list.data?.isOutside ? may.cluster('ALTER') : may.someTopic('WRITE')
  const show = (changes: Record<string, string>): void => showInstead(linkTo(['schemas'], { search, ...changes }))
  return (
    <>
      <Title text="Schemas">
        {list.data?.noRegistry === null && mayRegister && (
          <RegisterButton subject="" mayRegister bootstrap={bootstrap} />
        )}
      </Title>
      {!list.data?.noRegistry && (
        <form class="filter" role="search" onSubmit={(event: Event) => event.preventDefault()}>
          <SearchInput label="Search subjects by name" value={search} set={text => show({ search: text })} />
        </form>
      )}
      <ListStatus {...list} />
      {list.data !== null && (
        <List
          data={list.data}
          search={search}
          bootstrap={bootstrap}
          onMore={() => show({ shown: String(3 * limit) })}
        />
      )}
    </>
  )
}

function List(props: { data: SubjectList; search: string; bootstrap: string; onMore: () => void }) {
  const { noRegistry, subjects, total } = props.data
  if (noRegistry !== null) return <NoRegistry why={noRegistry} />
  if (total === 0 && props.search !== '') return <Empty title={`No subject has '${props.search}' in its name.`} />
  if (total === 0) {
    return (
      <NoneYet things="subjects">
        <HowToRegister subject="orders-value" bootstrap={props.bootstrap} />
      </NoneYet>
    )
  }
  const more = total - subjects.length
  return (
    <>
      <p class="muted" role="status">
        {plural(total, 'subject')}
      </p>
      <Table
        label="Subjects"
        columns={[...COLUMNS, TOPIC]}
        rows={subjects}
        keyOf={(each: SubjectRow) => each.subject}
      />
      {more > 0 && subjects.length < LISTED_MAX && (
        <button onClick={props.onMore}>Show more of {plural(more, 'further subject')}</button>
      )}
      {more > 0 && subjects.length >= LISTED_MAX && <p class="muted">Search to find the other {count(more)}.</p>}
    </>
  )
}

type Used = SubjectsOfTopic['subjects'][number]

const FOUND_BY: Column<Used> = {
  name: 'Found by',
  cell: each => (each.foundBy === 'name' ? 'its name' : 'the newest records')
}

export function TopicSubjects({ topic, may, bootstrap }: { topic: string; may: May; bootstrap: string }) {
  const { data, error } = useData<SubjectsOfTopic>(pathOf('topic', topic, '/subjects'), REFRESH_MS)
  if (data === null) return <ListStatus data={data} error={error} />
  if (data.noRegistry !== null) return <NoRegistry why={data.noRegistry} />
  if (data.subjects.length === 0) {
    const mayRegister = data.isOutside ? may.cluster('ALTER') : may.topic(topic, 'WRITE')
    return (
      <Empty title="This topic has no subject.">
        <HowToRegister subject={`${topic}-value`} bootstrap={bootstrap} />
        {mayRegister && <RegisterButton subject={`${topic}-value`} mayRegister bootstrap={bootstrap} />}
      </Empty>
    )
  }
  return (
    <Table
      label="Subjects"
      columns={[...COLUMNS, FOUND_BY]}
      rows={data.subjects}
      keyOf={(each: Used) => each.subject}
    />
  )
}

function NoRegistry({ why }: { why: string }) {
  return (
    <Empty title="The schema registry is off.">
      <span>{capital(why)}.</span>
    </Empty>
  )
}

function HowToRegister({ subject, bootstrap }: { subject: string; bootstrap: string }) {
  return (
    <>
      <span>A serializer registers its schema when it first writes. You can also register a file.</span>
      <Terminal command={commandLine(bootstrap, ['schema', 'register', subject, 'schema.avsc'])} />
    </>
  )
}
