// One group: how far it is behind, its partitions and members, and its rebalances with their causes.

import { useContext, useState } from 'preact/hooks'
import type { Group } from '../../contract/groups.ts'
import { pathOf } from '../../contract/paths.ts'
import { Chart } from '../components/chart.tsx'
import { DiscardedJobs, FindingNotice } from '../components/finding.tsx'
import { ActionDialog, type CommandProps } from '../components/forms.tsx'
import { Settings } from '../components/settings.tsx'
import { type Column, Empty, Fact, Loading, LongTable, Problem, Table, Title, useDialog } from '../components/ui.tsx'
import { request, useData } from '../state/api.ts'
import { OutageContext } from '../state/outage.ts'
import { type May, usePermissions } from '../state/permissions.ts'
import { goTo, linkTo } from '../state/router.ts'
import { filtersOf } from '../text/conditions.ts'
import { capital, count, duration, short, shortIds, time } from '../text/format.ts'
import { commandLine } from '../text/terminal.ts'
import { DeadLetterTable } from './dead-letters.tsx'
import { State, Trend, typeText } from './groups.tsx'
import { linkToRecord } from './job-cells.tsx'
import { Jobs } from './jobs.tsx'
import { DeadLetterFact, JobsPerSecond, QueueFacts, QueuePartitions } from './queue.tsx'
import { PauseDialog, RetriesDialog } from './queue-dialogs.tsx'
import { RedriveDialog, type Selection } from './redrive.tsx'
import { SeekDialog } from './seek.tsx'

const REFRESH_MS = 3000
/** The permissions on further topics of a group are not asked for, to keep the URL short. */
const TOPICS_ASKED = 20

type Action =
  'seek' | 'delete' | 'retries' | 'pause' | { readonly action: 'redrive' | 'dismiss'; readonly selection: Selection }

interface PartProps {
  readonly data: Group
  readonly may: May
  readonly open: (action: Action) => void
  /** The search in the dead letters. */
  readonly filter: string
}

export function GroupPage({ group, bootstrap }: { group: string; bootstrap: string }) {
  const { data, error, reload } = useData<Group>(pathOf('group', group), REFRESH_MS)
  const [dialog, setDialog, close] = useDialog<Action>(reload)
  const [filter, setFilter] = useState('')
  const outage = useContext(OutageContext)
  const deadLetterTopic = data?.deadLetters?.topic
  const may = usePermissions(
    [...topicsOf(data), ...(deadLetterTopic ? [deadLetterTopic] : [])],
    [group, `${group}.redrive`]
  )
  return (
    <>
      <p class="path">
        <a href={linkTo(['groups'])}>Groups</a>
      </p>
      <Title text={group}>{data !== null && <Actions data={data} may={may} open={setDialog} filter={filter} />}</Title>
      {error !== null && <Problem text={error} />}
      {data?.isInternal && (
        <p class="notice mirrored">
          This group is internal: its offsets record which dead letters of {group.slice(0, group.lastIndexOf('.'))} were
          redriven or dismissed.
        </p>
      )}
      <OutageContext.Provider value={error === null ? outage : 'total'}>
        {data === null ? (
          error === null && <Loading />
        ) : (
          <Details data={data} may={may} open={setDialog} filter={filter} setFilter={setFilter} />
        )}
      </OutageContext.Provider>
      {data !== null && data.type !== 'classic' && (
        <details class="folded" open={data.type !== 'share'}>
          <summary>
            <h2>Settings</h2>
          </summary>
          <Settings
            owner={{ type: 'group', name: group }}
            settings={data.settings}
            mayChange={may.group(group, 'ALTER_CONFIGS')}
            bootstrap={bootstrap}
            reload={reload}
          />
        </details>
      )}
      {data !== null && dialog === 'retries' && <RetriesDialog data={data} bootstrap={bootstrap} onClose={close} />}
      {data !== null && dialog !== null && typeof dialog === 'object' && (
        <RedriveDialog data={data} {...dialog} bootstrap={bootstrap} onClose={close} />
      )}
      {data !== null && dialog === 'pause' && <PauseDialog data={data} bootstrap={bootstrap} onClose={close} />}
      {dialog === 'seek' && (
        <SeekDialog group={group} isQueue={data?.type === 'share'} bootstrap={bootstrap} onClose={close} />
      )}
      {data !== null && dialog === 'delete' && <Delete data={data} bootstrap={bootstrap} onClose={close} />}
    </>
  )
}

function topicsOf(data: Group | null): readonly string[] {
  return [...new Set(data?.partitions.map(each => each.topic))].slice(0, TOPICS_ASKED)
}

function mayDismiss({ group, deadLetters }: Group, may: May): boolean {
  const topic = deadLetters?.topic
  return Boolean(topic && may.topic(topic, 'READ') && may.group(`${group}.redrive`, 'READ'))
}

function mayRedrive(data: Group, may: May): boolean {
  if (!mayDismiss(data, may)) return false
  const topics = topicsOf(data)
  if (topics.length === 0) return may.someTopic('WRITE')
  return topics.some(each => may.topic(each, 'READ') && may.topic(each, 'WRITE'))
}

function Actions({ data, may, open, filter }: PartProps) {
  const { group, members, deadLetters, isInternal } = data
  const queue = isInternal ? null : data.queue
  const selection = filter !== '' && deadLetters?.pending ? { filters: filtersOf(filter) } : {}
  const topics = topicsOf(data)
  const mayRead = topics.length === 0 ? may.someTopic('READ') : topics.some(each => may.topic(each, 'READ'))
  return (
    <>
      {mayRedrive(data, may) && (
        <button onClick={() => open({ action: 'redrive', selection })}>Redrive dead letters</button>
      )}
      {mayDismiss(data, may) && Boolean(deadLetters?.pending || deadLetters?.expired) && (
        <button onClick={() => open({ action: 'dismiss', selection })}>Dismiss dead letters</button>
      )}
      {queue && may.group(group, 'ALTER_CONFIGS') && (
        <button onClick={() => open('pause')}>{queue.isPaused ? 'Resume' : 'Pause'}</button>
      )}
      {queue && may.group(group, 'ALTER_CONFIGS') && <button onClick={() => open('retries')}>Retries</button>}
      {mayRead && may.group(group, 'READ') && <button onClick={() => open('seek')}>Reset offsets</button>}
      {members.length === 0 && !isInternal && may.group(group, 'DELETE') && (
        <button class="danger" onClick={() => open('delete')}>
          Delete
        </button>
      )}
    </>
  )
}

function Details({ data, may, open, filter, setFilter }: PartProps & { setFilter: (filter: string) => void }) {
  const { group, queue, deadLetters } = data
  const pending = (deadLetters?.topic && may.topic(deadLetters.topic, 'READ') && deadLetters.pending) || 0
  const redrive = mayRedrive(data, may) ? (selection: Selection) => open({ action: 'redrive', selection }) : null
  const dismiss = mayDismiss(data, may) ? (selection: Selection) => open({ action: 'dismiss', selection }) : null
  const progress = { ...data, isPaused: queue?.isPaused === true }
  return (
    <>
      <Troubles troubles={data.troubles} queue={queue} />
      {queue !== null && <QueueFacts queue={queue} />}
      <dl class="facts">
        <Fact name="Time lag">{duration(data.lag === 0 ? 0 : data.behindMs)}</Fact>
        <Fact name="Lag">
          {count(data.lag)}{' '}
          <small>
            <Trend group={progress} />
          </small>
        </Fact>
        <Fact name="Members">
          {count(data.members.length)} <small>type: {typeText(data.type)}</small>
        </Fact>
        <Fact name="State">
          <State group={progress} /> <small>{data.protocol && `assignor: ${data.protocol}`}</small>
        </Fact>
        {queue === null && deadLetters?.topic && <DeadLetterFact deadLetters={deadLetters} />}
      </dl>
      <Charts data={data} />
      {queue !== null && <Jobs data={data} may={may} />}
      {pending > 0 && (
        <DeadLetterTable
          group={group}
          pending={pending}
          filter={filter}
          setFilter={setFilter}
          redrive={redrive}
          dismiss={dismiss}
        />
      )}
      <section>
        <h2>Partitions</h2>
        {queue === null ? <Partitions data={data} /> : <QueuePartitions queue={queue} />}
      </section>
      <section>
        <h2>Members</h2>
        {data.members.length === 0 ? <Empty title="No consumer of this group is running." /> : <Members data={data} />}
      </section>
      <section>
        <h2>Rebalances</h2>
        <Rebalances history={data.history} />
      </section>
    </>
  )
}

function Charts({
  data: {
    lagSeries: { atMs, lag, behindMs },
    queue
  }
}: {
  data: Group
}) {
  if (queue === null && atMs.length < 2) return null
  return (
    <section class="charts">
      {queue !== null && <JobsPerSecond queue={queue} />}
      <Chart
        title="Lag"
        steps="count"
        atMs={atMs}
        lines={[{ name: 'records', values: lag, color: '--blue' }]}
        format={short}
      />
      <Chart
        title="Time lag"
        steps="time"
        atMs={atMs}
        lines={[{ name: 'time', values: behindMs, color: '--orange' }]}
        format={duration}
      />
    </section>
  )
}

function Troubles({ troubles, queue }: Pick<Group, 'troubles' | 'queue'>) {
  const findings = queue?.findings ?? []
  if (troubles.length + findings.length === 0) return null
  return (
    <section aria-label="What needs attention" class="findings">
      {findings.map(each => (
        <FindingNotice finding={each} />
      ))}
      {troubles.map(({ text, advice }) => (
        <FindingNotice finding={{ level: 'warning', text, advice }} />
      ))}
    </section>
  )
}

type GroupPartition = Group['partitions'][number]

function Partitions({ data }: { data: Group }) {
  const names = new Map(data.members.map(each => [each.memberId, each.instanceId ?? shortIds(each.memberId)]))
  const columns: readonly Column<GroupPartition>[] = [
    { name: 'Topic', cell: each => <a href={linkTo(['topics', each.topic])}>{each.topic}</a> },
    { name: 'Partition', isNumber: true, cell: each => each.partition },
    { name: 'Time lag', isNumber: true, cell: each => duration(each.behindMs) },
    { name: 'Lag', isNumber: true, cell: each => count(each.lag) },
    {
      name: 'Committed offset',
      isNumber: true,
      isMinor: true,
      cell: each =>
        each.committed === null ? (
          'not committed yet'
        ) : (
          <>
            <a href={linkToRecord({ ...each, offset: each.committed })}>{count(each.committed)}</a> of {count(each.end)}
          </>
        )
    },
    {
      name: 'Member',
      isMinor: true,
      cell: each => (each.memberId === null ? 'none' : (names.get(each.memberId) ?? each.memberId))
    }
  ]
  if (data.partitions.length === 0) return <Empty title="The group has no committed offset in any topic yet." />
  const rows = [...data.partitions].sort((a, b) => (b.behindMs ?? 0) - (a.behindMs ?? 0))
  return (
    <LongTable
      label="Partitions"
      columns={columns}
      rows={rows}
      keyOf={(each: GroupPartition) => `${each.topic} ${each.partition}`}
    />
  )
}

type Member = Group['members'][number]

const MEMBER_COLUMNS: readonly Column<Member>[] = [
  {
    name: 'Member',
    cell: each => <span title={each.memberId}>{each.instanceId ?? shortIds(each.memberId)}</span>
  },
  { name: 'Client', isMinor: true, cell: each => each.clientId },
  { name: 'Address', cell: each => each.host },
  { name: 'Partitions', isNumber: true, cell: each => count(each.partitions) }
]

const TASK_COLUMNS: readonly Column<Member>[] = [
  { name: 'Active tasks', isMinor: true, cell: each => each.tasks?.active.join(' ') },
  { name: 'Standby tasks', isMinor: true, cell: each => each.tasks?.standby.join(' ') }
]

function Members({ data: { type, members } }: { data: Group }) {
  const columns = type === 'streams' ? [...MEMBER_COLUMNS, ...TASK_COLUMNS] : MEMBER_COLUMNS
  return <Table label="Members" columns={columns} rows={members} keyOf={(each: Member) => each.memberId} />
}

function Rebalances({ history }: Pick<Group, 'history'>) {
  if (history.length === 0) {
    return (
      <Empty title="No rebalance is known.">
        <span>The list covers only the time since the current coordinator took over.</span>
      </Empty>
    )
  }
  return (
    <ol class="timeline">
      {history.map(({ atMs, cause, generation, tookMs, note }) => (
        <li key={`${atMs} ${generation}`}>
          <time>{time(atMs)}</time>
          <div>
            <strong title={cause}>{capital(shortIds(cause))}</strong>
            <span class="muted">
              {tookMs === null ? 'in progress' : `took ${duration(tookMs)}`}, generation {generation}
              {note === null ? '' : `, ${shortIds(note)}`}
            </span>
          </div>
        </li>
      ))}
    </ol>
  )
}

function Delete({ data, bootstrap, onClose }: CommandProps & { data: Group }) {
  const { group, queue, lag } = data
  return (
    <ActionDialog
      title={`Delete ${group}`}
      verb="Delete the group"
      isDangerous
      command={commandLine(bootstrap, ['group', 'delete', group])}
      action={() => request('DELETE', pathOf('group', group)).then(() => goTo(linkTo(['groups'])))}
      onClose={onClose}
    >
      <p>
        This deletes the group with its committed offsets. Consumers that start again with this group id have no
        committed offsets. No record is deleted.
      </p>
      {queue !== null && <DiscardedJobs group={group} lag={lag} />}
    </ActionDialog>
  )
}
