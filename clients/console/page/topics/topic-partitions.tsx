// The partitions of a topic with their leaders and replicas, and the dialog that adds partitions.

import { useState } from 'preact/hooks'
import type { Partition, Topic } from '../../contract/contract.ts'
import { ActionDialog, type CommandProps } from '../components/forms.tsx'
import { type Column, Field, inputOf, LongTable, useDialog } from '../components/ui.tsx'
import { request } from '../state/api.ts'
import { linkTo } from '../state/router.ts'
import { bytes, count, duration, NONE, plural } from '../text/format.ts'
import { commandLine } from '../text/terminal.ts'
import { RECORDS } from './topics.tsx'

const SIZE_COLUMN: Column<Partition> = { name: 'Size of one replica', isNumber: true, cell: each => bytes(each.bytes) }

const TIER_COLUMNS: readonly Column<Partition>[] = [
  {
    name: 'In the object store',
    isNumber: true,
    cell: ({ tiers }) => (tiers?.remoteEnd ? `${bytes(tiers.remoteBytes)}, before ${count(tiers.remoteEnd)}` : NONE)
  },
  {
    name: 'On the disk',
    isNumber: true,
    cell: ({ tiers }) => (tiers ? `${bytes(tiers.localBytes)}, from ${count(tiers.localStart)}` : NONE)
  },
  { name: 'Upload lag', isNumber: true, cell: ({ tiers }) => (tiers ? <UploadLag tiers={[tiers]} /> : NONE) }
]

export function UploadLag({ tiers }: { tiers: readonly NonNullable<Partition['tiers']>[] }) {
  const lagBytes = tiers.reduce((sum, each) => sum + each.uploadLagBytes, 0)
  const lagMs = tiers.reduce((most, each) => Math.max(most, each.uploadLagMs), 0)
  const text = lagBytes === 0 ? 'none' : `${bytes(lagBytes)}, ${duration(lagMs)}`
  const failure = tiers.find(each => each.failure !== null)?.failure
  return failure ? (
    <span class="state problem" title={failure}>
      {text} (failing)
    </span>
  ) : (
    <span>{text}</span>
  )
}

interface Props {
  readonly data: Topic
  readonly mayAdd: boolean
  readonly bootstrap: string
  readonly reload: () => void
}

export function Partitions({ data, mayAdd, bootstrap, reload }: Props) {
  const [isAdding, setAdding, close] = useDialog<true>(reload)
  const { topic, partitions } = data
  const columns: readonly Column<Partition>[] = [
    {
      name: 'Partition',
      cell: each => <a href={linkTo(['topics', topic], { partition: String(each.partition) })}>{each.partition}</a>
    },
    {
      name: 'Leader',
      cell: each =>
        each.leader < 0 ? (
          <span class="state problem">none</span>
        ) : (
          <a href={linkTo(['cluster', 'brokers', each.leader])}>broker {each.leader}</a>
        )
    },
    { name: 'Replicas', cell: each => <Replicas partition={each} /> },
    { name: 'Offsets', isNumber: true, isMinor: true, cell: each => `${count(each.start)} to ${count(each.end)}` },
    { name: RECORDS, isNumber: true, cell: each => count(each.end === null ? null : each.end - (each.start ?? 0)) },
    ...(partitions.some(each => each.tiers) ? TIER_COLUMNS : [SIZE_COLUMN])
  ]
  return (
    <>
      <div class="title">
        <p class="muted">{plural(partitions.length, 'partition')}</p>
        <div class="actions">{mayAdd && <button onClick={() => setAdding(true)}>Add partitions</button>}</div>
      </div>
      <LongTable label="Partitions" columns={columns} rows={partitions} keyOf={(each: Partition) => each.partition} />
      {isAdding && <Add data={data} bootstrap={bootstrap} onClose={close} />}
    </>
  )
}

function Replicas({ partition: { replicas, inSync } }: { partition: Partition }) {
  return replicas.map((id, index) => {
    const isIn = inSync.includes(id)
    const comma = index === 0 ? '' : ', '
    return isIn ? (
      <>
        {comma}
        {id}
      </>
    ) : (
      <>
        {comma}
        <span class="state warning" title="This replica is not in sync">
          {id} (out of sync)
        </span>
      </>
    )
  })
}

function Add({ data: { topic, partitions }, bootstrap, onClose }: CommandProps & { data: Topic }) {
  const [total, setTotal] = useState(String(partitions.length + 1))
  return (
    <ActionDialog
      title={`Add partitions to ${topic}`}
      verb="Add"
      command={commandLine(bootstrap, ['topic', 'alter', topic], { '-p': total })}
      action={() =>
        request('PATCH', `topics/${encodeURIComponent(topic)}`, { partitions: Number(total) }).then(onClose)
      }
      onClose={onClose}
    >
      <Field
        label="New number of partitions"
        hint="It can only grow. Records with a key may then go to another partition than before."
      >
        <input required type="number" min={partitions.length + 1} value={total} onInput={inputOf(setTotal)} />
      </Field>
    </ActionDialog>
  )
}
