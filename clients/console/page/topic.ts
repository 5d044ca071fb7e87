// One topic: its records, partitions, groups and settings.
import { html } from 'htm/preact'
import { useState } from 'preact/hooks'
import type { Topic } from '../contract/contract.ts'
import { request, useData } from './api.ts'
import { bytes, capital, count, duration, perSecond, plural, short, time } from './format.ts'
import { Messages } from './messages.ts'
import { Produce } from './produce.ts'
import { ReplayDialog } from './replay.ts'
import { goTo, linkTo, type Place } from './router.ts'
import { Settings } from './settings.ts'
import { commandLine } from './terminal.ts'
import { Partitions } from './topic-partitions.ts'
import { type Column, Dialog, Empty, Loading, Problem, Table, Terminal, Title, useAction } from './ui.ts'

const REFRESH_MS = 5000
const TABS = ['records', 'partitions', 'groups', 'settings'] as const

interface TopicProps {
  readonly topic: string
  readonly place: Place
  readonly bootstrap: string
}

export function TopicPage({ topic, place, bootstrap }: TopicProps) {
  const { data, error, reload } = useData<Topic>(`topics/${encodeURIComponent(topic)}`, REFRESH_MS)
  const [dialog, setDialog] = useState<'produce' | 'replay' | 'delete' | null>(null)
  const tab = place.path[2] ?? 'records'
  const close = (): void => {
    setDialog(null)
    reload()
  }
  const common = { topic, bootstrap, onClose: close }
  return html`
    <p class="path"><a href=${linkTo(['topics'])}>Topics</a></p>
    <${Title} text=${topic}>
      <button onClick=${() => setDialog('produce')}>Write a record</button>
      <button onClick=${() => setDialog('replay')}>Replay</button>
      <button class="danger" onClick=${() => setDialog('delete')}>Delete</button>
    <//>
    ${error !== null && html`<${Problem} text=${error} />`}
    ${data !== null && html`<${Facts} data=${data} />`}
    <nav class="tabs" aria-label="Parts of the topic">
      ${TABS.map(
        each => html`<a
          href=${linkTo(each === 'records' ? ['topics', topic] : ['topics', topic, each])}
          aria-current=${tab === each ? 'page' : undefined}
          >${capital(each)}</a
        >`
      )}
    </nav>
    ${
      tab === 'records'
        ? html`<${Messages} topic=${topic} partitions=${data?.partitions.length ?? 1} place=${place} bootstrap=${bootstrap} />`
        : data === null
          ? error === null && html`<${Loading} />`
          : html`<${Tab} tab=${tab} data=${data} bootstrap=${bootstrap} reload=${reload} />`
    }
    ${dialog === 'produce' && html`<${Produce} ...${common} partitions=${data?.partitions.length ?? 1} />`}
    ${dialog === 'replay' && html`<${ReplayDialog} ...${common} />`}
    ${dialog === 'delete' && html`<${Delete} ...${common} />`}
  `
}

function Tab(props: { tab: string; data: Topic; bootstrap: string; reload: () => void }) {
  const { tab, data } = props
  if (tab === 'partitions') return html`<${Partitions} ...${props} />`
  if (tab === 'groups') return html`<${Groups} data=${data} />`
  if (tab === 'settings')
    return html`<${Settings} ...${props} owner=${{ type: 'topic', name: data.topic }} settings=${data.settings} />`
  return html`<${Empty} title="There is no such page." />`
}

function Facts({ data }: { data: Topic }) {
  const records = data.partitions.reduce((sum, { start, end }) => sum + (end ?? 0) - (start ?? 0), 0)
  return html`<dl class="facts">
    <div><dt>Records</dt><dd>${count(records)}</dd></div>
    <div><dt>Size</dt><dd>${bytes(data.bytes)}</dd></div>
    <div><dt>In</dt><dd>${perSecond(short(data.recordsIn))}, ${perSecond(bytes(data.bytesIn))}</dd></div>
    <div><dt>Oldest record</dt><dd>${time(data.oldest)}</dd></div>
    ${data.deletion !== null && html`<${Deletion} ...${data.deletion} />`}
  </dl>`
}

function Deletion({ atMs, why }: NonNullable<Topic['deletion']>) {
  return html`<div>
    <dt>Deleted next</dt>
    <dd>${atMs === null ? 'nothing' : atMs <= Date.now() ? 'within minutes' : time(atMs)} <small>${why}</small></dd>
  </div>`
}

type GroupOfTopic = Topic['groups'][number]

const GROUP_COLUMNS: readonly Column<GroupOfTopic>[] = [
  { name: 'Group', cell: each => html`<a href=${linkTo(['groups', each.group])}>${each.group}</a>` },
  { name: 'Records behind', isNumber: true, cell: each => count(each.lag) },
  { name: 'Time behind', isNumber: true, cell: each => (each.lag === 0 ? '0 s' : duration(each.behindMs)) }
]

function Groups({ data: { groups } }: { data: Topic }) {
  if (groups.length === 0) return html`<${Empty} title="No group has read this topic." />`
  return html`<${Table} label="Groups" columns=${GROUP_COLUMNS} rows=${groups} keyOf=${(each: GroupOfTopic) => each.group} />`
}

function Delete({ topic, bootstrap, onClose }: { topic: string; bootstrap: string; onClose: () => void }) {
  const [typed, setTyped] = useState('')
  const { isBusy, error, run } = useAction()
  const submit = (event: Event): void => {
    event.preventDefault()
    void run(async () => {
      await request('DELETE', `topics/${encodeURIComponent(topic)}`)
      goTo(linkTo(['topics']))
    })
  }
  return html`<${Dialog} title=${`Delete ${topic}`} onClose=${onClose}>
    <form onSubmit=${submit}>
      <p>This deletes the topic with all its records. It cannot be undone.</p>
      <label class="field">
        <span>Type the name of the topic to confirm</span>
        <input autofocus spellcheck=${false} value=${typed} onInput=${(event: Event) => setTyped((event.currentTarget as HTMLInputElement).value)} />
      </label>
      ${error !== null && html`<${Problem} text=${error} />`}
      <${Terminal} command=${commandLine(bootstrap, ['topic', 'delete', topic])} />
      <footer><button class="danger" disabled=${isBusy || typed !== topic}>Delete ${plural(1, 'topic')}</button></footer>
    </form>
  <//>`
}
