// One topic: its records, partitions, groups, schemas and settings.

import { useRef, useState } from 'preact/hooks'
import type { Topic } from '../../contract/contract.ts'
import { DiscardedJobs } from '../components/finding.tsx'
import { ActionDialog, type CommandProps, TextField } from '../components/forms.tsx'
import { Settings } from '../components/settings.tsx'
import { type Column, Empty, Fact, Loading, Problem, Table, Title, useDialog } from '../components/ui.tsx'
import { Messages } from '../records/messages.tsx'
import { Produce } from '../records/produce.tsx'
import { ReplayDialog } from '../records/replay.tsx'
import { TopicSubjects } from '../schemas/subjects.tsx'
import { queryText, request, useData } from '../state/api.ts'
import { type May, usePermissions } from '../state/permissions.ts'
import { goTo, linkTo, type Place } from '../state/router.ts'
import { bytes, capital, count, duration, perSecond, plural, short, time } from '../text/format.ts'
import { commandLine } from '../text/terminal.ts'
import { DeletedTopics } from './deleted-topics.tsx'
import { Partitions, UploadLag } from './topic-partitions.tsx'
import { RECORDS } from './topics.tsx'

const REFRESH_MS = 5000
const TABS = ['records', 'partitions', 'groups', 'schemas', 'settings'] as const

interface TopicProps {
  readonly topic: string
  readonly place: Place
  readonly bootstrap: string
}

export function TopicPage({ topic, place, bootstrap }: TopicProps) {
  const { data, error, status, reload } = useData<Topic>(`topics/${encodeURIComponent(topic)}`, REFRESH_MS)
  const [dialog, setDialog, close] = useDialog<'produce' | 'replay' | 'delete'>(reload)
  const may = usePermissions([topic])
  const mayRead = may.topic(topic, 'READ')
  const mayWrite = may.topic(topic, 'WRITE') && data?.mirror === undefined && !data?.isInternal
  const mayDelete = may.topic(topic, 'DELETE') && !data?.isInternal
  const tab = place.path[2] ?? 'records'
  const common = { topic, bootstrap, onClose: close }
  const path = (
    <p class="path">
      <a href={linkTo(['topics'])}>Topics</a>
    </p>
  )
  if (status === 404 && error !== null && dialog === null) {
    return (
      <>
        {path}
        <Title text={topic} />
        <Problem text={error} />
        <DeletedTopics matches={name => name === topic} bootstrap={bootstrap} onChange={reload} />
      </>
    )
  }
  return (
    <>
      {path}
      <Title text={topic}>
        {mayWrite && <button onClick={() => setDialog('produce')}>Write a record</button>}
        {mayRead && may.someTopic('WRITE') && <button onClick={() => setDialog('replay')}>Replay</button>}
        {mayDelete && (
          <button class="danger" onClick={() => setDialog('delete')}>
            Delete
          </button>
        )}
      </Title>
      {error !== null && <Problem text={error} />}
      {data?.mirror !== undefined && (
        <p class="notice mirrored">
          <span>
            This topic is read-only: mirror <a href={linkTo(['mirrors'])}>{data.mirror}</a> copies it from another
            cluster.
          </span>
        </p>
      )}
      {data?.isInternal && (
        <p class="notice mirrored">
          This topic is internal: the cluster keeps its own state in it, so it cannot be deleted here.
        </p>
      )}
      {data !== null && <Facts data={data} />}
      <nav class="tabs" aria-label="Parts of the topic">
        {TABS.map(each => (
          <a
            href={linkTo(each === 'records' ? ['topics', topic] : ['topics', topic, each])}
            aria-current={tab === each ? 'page' : undefined}
          >
            {capital(each)}
          </a>
        ))}
      </nav>
      {tab === 'records' && mayRead ? (
        <Messages
          mayWrite={mayWrite}
          topic={topic}
          partitions={data?.partitions.length ?? 1}
          place={place}
          bootstrap={bootstrap}
        />
      ) : data === null || !may.isKnown ? (
        error === null && <Loading />
      ) : (
        <Tab tab={tab} may={may} data={data} bootstrap={bootstrap} reload={reload} />
      )}
      {dialog === 'produce' && <Produce {...common} partitions={data?.partitions.length ?? 1} />}
      {dialog === 'replay' && <ReplayDialog {...common} />}
      {dialog === 'delete' && <Delete {...common} data={data} />}
    </>
  )
}

function Tab(props: { tab: string; may: May; data: Topic; bootstrap: string; reload: () => void }) {
  const { tab, may, data } = props
  if (tab === 'records') return <Empty title="You need Read on this topic to see its records." />
  if (tab === 'partitions') return <Partitions {...props} mayAdd={may.topic(data.topic, 'ALTER') && !data.isInternal} />
  if (tab === 'groups') return <Groups data={data} />
  if (tab === 'schemas') return <TopicSubjects may={may} topic={data.topic} bootstrap={props.bootstrap} />
  if (tab === 'settings')
    return (
      <Settings
        {...props}
        owner={{ type: 'topic', name: data.topic }}
        settings={data.settings}
        mayChange={may.topic(data.topic, 'ALTER_CONFIGS')}
      />
    )
  return <Empty title="There is no such page." />
}

function Facts({ data }: { data: Topic }) {
  const records = data.partitions.reduce((sum, { start, end }) => sum + (end ?? 0) - (start ?? 0), 0)
  const tiers = data.partitions.flatMap(each => each.tiers ?? [])
  return (
    <dl class="facts">
      <Fact name={RECORDS}>{count(data.partitions.some(each => each.end === null) ? null : records)}</Fact>
      <Fact name={tiers.length > 0 ? 'On the disks of all replicas' : 'Size of all replicas'}>{bytes(data.bytes)}</Fact>
      {tiers.length > 0 && <Tiers tiers={tiers} />}
      <Fact name="In">
        {perSecond(short(data.recordsIn))}, {perSecond(bytes(data.bytesIn))}
      </Fact>
      <Fact name="Oldest record">{time(data.oldest)}</Fact>
      {data.deletion !== null && <Deletion {...data.deletion} />}
    </dl>
  )
}

function Tiers({ tiers }: Parameters<typeof UploadLag>[0]) {
  return (
    <>
      <Fact name="In the object store">{bytes(tiers.reduce((sum, each) => sum + each.remoteBytes, 0))}</Fact>
      <Fact name="Upload lag">
        <UploadLag tiers={tiers} />
      </Fact>
    </>
  )
}

function Deletion({ atMs, why }: NonNullable<Topic['deletion']>) {
  return (
    <Fact name="Next retention deletion">
      {atMs === null ? 'nothing' : atMs <= Date.now() ? 'within minutes' : time(atMs)} <small>{why}</small>
    </Fact>
  )
}

type GroupOfTopic = Topic['groups'][number]

const GROUP_COLUMNS: readonly Column<GroupOfTopic>[] = [
  { name: 'Group', cell: each => <a href={linkTo(['groups', each.group])}>{each.group}</a> },
  { name: 'Lag', isNumber: true, cell: each => count(each.lag) },
  { name: 'Time lag', isNumber: true, cell: each => duration(each.lag === 0 ? 0 : each.behindMs) }
]

function Groups({ data: { groups } }: { data: Topic }) {
  if (groups.length === 0) return <Empty title="No group has read this topic." />
  return <Table label="Groups" columns={GROUP_COLUMNS} rows={groups} keyOf={(each: GroupOfTopic) => each.group} />
}

function Delete({ data, topic, bootstrap, onClose }: CommandProps & { data: Topic | null; topic: string }) {
  const [typed, setTyped] = useState('')
  // A refresh of the page must not turn the dialog to a later topic of the same name.
  const shown = useRef(data)
  shown.current ??= data
  const path = `topics/${encodeURIComponent(topic)}${queryText({ topicId: shown.current?.topicId })}`
  return (
    <ActionDialog
      title={`Delete ${topic}`}
      verb={`Delete ${plural(1, 'topic')}`}
      isDangerous
      isIncomplete={data === null || typed.trim() !== topic}
      command={commandLine(bootstrap, ['topic', 'delete', topic])}
      action={() => request('DELETE', path).then(() => goTo(linkTo(['topics'])))}
      onClose={onClose}
    >
      <p>
        This deletes the topic with all its records. It can be undone only while the list of topics shows it as recently
        deleted.
      </p>
      {data?.groups.map(each => each.isQueue && <DiscardedJobs group={each.group} lag={each.lag} />)}
      <TextField label="Type the name of the topic to confirm" autofocus value={typed} set={setTyped} />
    </ActionDialog>
  )
}
