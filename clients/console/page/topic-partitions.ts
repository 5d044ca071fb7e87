// The partitions of a topic with their leaders and replicas, and the dialog that adds partitions.
import { html } from 'htm/preact'
import { useState } from 'preact/hooks'
import type { Partition, Topic } from '../contract/contract.ts'
import { request } from './api.ts'
import { bytes, count, plural } from './format.ts'
import { linkTo } from './router.ts'
import { commandLine } from './terminal.ts'
import { type Column, Dialog, Field, inputOf, Problem, Table, Terminal, useAction } from './ui.ts'

const SHOWN = 200

export function Partitions({ data, bootstrap, reload }: { data: Topic; bootstrap: string; reload: () => void }) {
  const [shown, setShown] = useState(SHOWN)
  const [isAdding, setAdding] = useState(false)
  const { topic, partitions } = data
  const columns: readonly Column<Partition>[] = [
    {
      name: 'Partition',
      cell: each =>
        html`<a href=${linkTo(['topics', topic], { partition: String(each.partition) })}>${each.partition}</a>`
    },
    {
      name: 'Leader',
      cell: each => (each.leader < 0 ? html`<span class="state problem">none</span>` : `broker ${each.leader}`)
    },
    { name: 'Replicas', cell: each => html`<${Replicas} partition=${each} />` },
    { name: 'Offsets', isNumber: true, isMinor: true, cell: each => `${count(each.start)} to ${count(each.end)}` },
    { name: 'Records', isNumber: true, cell: each => count(each.end === null ? null : each.end - (each.start ?? 0)) },
    { name: 'Size', isNumber: true, cell: each => bytes(each.bytes) }
  ]
  return html`
    <div class="title">
      <p class="muted">${plural(partitions.length, 'partition')}</p>
      <div class="actions"><button onClick=${() => setAdding(true)}>Add partitions</button></div>
    </div>
    <${Table}
      label="Partitions"
      columns=${columns}
      rows=${partitions.slice(0, shown)}
      keyOf=${(each: Partition) => each.partition}
    />
    ${
      partitions.length > shown &&
      html`<button onClick=${() => setShown(shown * 4)}>Show more of ${plural(partitions.length - shown, 'further partition')}</button>`
    }
    ${
      isAdding &&
      html`<${Add}
        data=${data}
        bootstrap=${bootstrap}
        onClose=${() => {
          setAdding(false)
          reload()
        }}
      />`
    }
  `
}

function Replicas({ partition: { replicas, inSync } }: { partition: Partition }) {
  return replicas.map((id, index) => {
    const isIn = inSync.includes(id)
    const comma = index === 0 ? '' : ', '
    return isIn
      ? html`${comma}${id}`
      : html`${comma}<span class="state warning" title="This replica is not in sync">${id} (out of sync)</span>`
  })
}

function Add({
  data: { topic, partitions },
  bootstrap,
  onClose
}: {
  data: Topic
  bootstrap: string
  onClose: () => void
}) {
  const [total, setTotal] = useState(String(partitions.length + 1))
  const { isBusy, error, run } = useAction()
  const submit = (event: Event): void => {
    event.preventDefault()
    void run(async () => {
      await request('PATCH', `topics/${encodeURIComponent(topic)}`, { partitions: Number(total) })
      onClose()
    })
  }
  return html`<${Dialog} title=${`Add partitions to ${topic}`} onClose=${onClose}>
    <form onSubmit=${submit}>
      <${Field} label="New number of partitions" hint="It can only grow. Records with a key may then go to another partition than before.">
        <input type="number" min=${partitions.length + 1} value=${total} onInput=${inputOf(setTotal)} />
      <//>
      ${error !== null && html`<${Problem} text=${error} />`}
      <${Terminal} command=${commandLine(bootstrap, ['topic', 'alter', topic], { '-p': total })} />
      <footer><button class="main" disabled=${isBusy}>Add</button></footer>
    </form>
  <//>`
}
