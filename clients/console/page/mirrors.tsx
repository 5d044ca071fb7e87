// The mirrors: how far each is behind its source, and what holds it up.
import type { MirrorList, MirrorRow } from '../contract/mirrors.ts'
import { FindingNotice } from './components/finding.tsx'
import { ListStatus } from './components/forms.tsx'
import { type Column, Empty, Fact, Problem, Table, Terminal, Title } from './components/ui.tsx'
import { useData } from './state/api.ts'
import { linkTo } from './state/router.ts'
import { bytes, capital, count, duration, perSecond, plural, time } from './text/format.ts'
import { commandLine } from './text/terminal.ts'

type TopicRow = MirrorRow['topics'][number]

const REFRESH_MS = 2000
const LEVELS: Readonly<Record<MirrorRow['state'] | TopicRow['state'], 'ok' | 'warning' | 'problem' | ''>> = {
  copying: 'ok',
  waiting: 'warning',
  paused: 'warning',
  unknown: 'warning',
  deleted: 'warning',
  opening: 'warning',
  stopped: 'problem',
  open: '',
  promoted: ''
}

const NAME: Column<TopicRow> = { name: 'Topic', cell: ({ topic }) => <a href={linkTo(['topics', topic])}>{topic}</a> }
const PARTITIONS: Column<TopicRow> = {
  name: 'Partitions',
  isNumber: true,
  isMinor: true,
  cell: each => count(each.partitions)
}
const LAG: readonly Column<TopicRow>[] = [
  { name: 'Lag', isNumber: true, cell: each => count(each.lagRecords) },
  { name: 'Time lag', isNumber: true, isMinor: true, cell: each => duration(each.lagMs) }
]
const STATE: Column<TopicRow> = { name: 'State', cell: each => <State state={each.state} /> }

export function MirrorsPage({ bootstrap }: { bootstrap: string }) {
  const { data, error } = useData<MirrorList>('mirrors', REFRESH_MS)
  const create = commandLine(bootstrap, ['mirror', 'create', 'NAME'], { '--from': 'HOST:PORT', '--topics': '*' })
  return (
    <>
      <Title text="Mirrors" />
      {data === null && <ListStatus data={data} error={error && capital(error)} />}
      {data !== null && error !== null && <Problem text={error} />}
      {data?.mirrors.length === 0 && (
        <>
          <Empty title="There are no mirrors.">
            <span>
              A mirror copies topics from another cluster with their offsets, to migrate or to maintain a standby
              cluster.
            </span>
          </Empty>
          <Terminal command={create} configFlag="--target-config" />
        </>
      )}
      {data?.mirrors.map(each => (
        <Mirror key={each.name} mirror={each} />
      ))}
    </>
  )
}

function State({ state }: { state: keyof typeof LEVELS }) {
  return <span class={`state ${LEVELS[state]}`}>{state}</span>
}

function Mirror({ mirror }: { mirror: MirrorRow }) {
  const { name, topics, topicCount, promotedMs } = mirror
  return (
    <section class="mirror" aria-label={`Mirror ${name}`}>
      <h2>{name}</h2>
      <Facts mirror={mirror} />
      <Notices mirror={mirror} />
      {topics.length === 0 ? (
        <Empty title="No topic is mirrored." />
      ) : (
        <Table
          label={`Topics of ${name}`}
          columns={[NAME, PARTITIONS, ...(promotedMs === null ? LAG : []), STATE]}
          rows={topics}
          keyOf={(each: TopicRow) => each.topic}
        />
      )}
      {topicCount > topics.length && <p class="muted">And {plural(topicCount - topics.length, 'further topic')}.</p>}
    </section>
  )
}

function Facts({ mirror }: { mirror: MirrorRow }) {
  const { state, promotedMs, lagRecords, lagMs, groups, rate } = mirror
  return (
    <dl class="facts">
      <Fact name="State">
        <State state={state} />
        {promotedMs !== null && <small>{time(promotedMs)}</small>}
      </Fact>
      {promotedMs === null && (
        <Fact name="Lag">
          {lagRecords === null ? 'not known' : plural(lagRecords, 'record')}
          {lagMs !== null && `, ${duration(lagMs)}`}
          {rate !== null && <small>at most {perSecond(bytes(rate))}</small>}
        </Fact>
      )}
      {groups !== null && (
        <Fact name="Groups">
          {count(groups.count)}
          <small>{groups.ageMs === null ? 'not all copied yet' : `copied ${duration(groups.ageMs)} ago`}</small>
        </Fact>
      )}
      <Fact name="Topics">
        {count(mirror.topicCount)}
        <small>
          {mirror.pattern}
          {mirror.excluded !== '' && ` except ${mirror.excluded}`}
        </small>
      </Fact>
      <Fact name="Source">
        {mirror.from.join(', ')}
        <small>{mirror.security}</small>
      </Fact>
    </dl>
  )
}

function Notices({ mirror: { name, troubles, troubleCount, failures, obstacles, notes } }: { mirror: MirrorRow }) {
  const more = troubleCount - troubles.length
  return (
    <>
      {troubles.map(({ state, text, remedy }) => (
        <FindingNotice
          finding={{
            level: state === 'stopped' ? 'problem' : 'warning',
            text: `${state}: ${text}`,
            ...(remedy !== null && { advice: remedy })
          }}
        />
      ))}
      {more > 0 && (
        <p class="muted">
          And {count(more)} more, which <code>moldau mirror status {name}</code> lists.
        </p>
      )}
      {[...failures.map(each => `failure: ${each}`), ...obstacles.map(each => `obstacle: ${each}`)].map(text => (
        <FindingNotice finding={{ level: 'warning', text }} />
      ))}
      {notes.map(each => (
        <p class="notice">Note: {each}</p>
      ))}
    </>
  )
}
