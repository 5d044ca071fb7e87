// The settings of a topic, group or broker with their unit, description and source.
// Each can be changed or returned to its default.

import { useState } from 'preact/hooks'
import type { Setting } from '../../contract/contract.ts'
import { pathOf } from '../../contract/paths.ts'
import { request } from '../state/api.ts'
import { capital, count } from '../text/format.ts'
import { amountText } from '../text/setting-value.ts'
import { commandLine } from '../text/terminal.ts'
import { TextField } from './forms.tsx'
import { type Column, Dialog, Empty, inputOf, Problem, Table, Terminal, useAction } from './ui.tsx'

interface Owner {
  readonly type: 'topic' | 'group' | 'broker'
  readonly name: string
}

interface Props {
  readonly owner: Owner
  readonly settings: readonly Setting[] | null
  readonly mayChange: boolean
  readonly bootstrap: string
  readonly reload: () => void
}

const COLUMNS: readonly Column<Setting>[] = [
  {
    name: 'Setting',
    cell: ({ name, description, source }) => (
      <>
        <code class={source === 'default' ? '' : 'changed'}>{name}</code>
        <small>{description}</small>
      </>
    )
  },
  { name: 'Value', cell: each => <Value setting={each} /> },
  {
    name: 'Set for',
    isMinor: true,
    cell: each => <span class={each.source === 'default' ? 'muted' : ''}>{each.source}</span>
  }
]

function Value({ setting }: { setting: Setting }) {
  const { value, unit, isSecret, source } = setting
  if (value === null)
    return <span class="muted">{source === 'default' ? 'not set' : isSecret ? 'secret' : 'hidden'}</span>
  // Unlike an explicit 0, it leaves the backoff to the workers.
  if (setting.name === 'moldau.share.retry.backoff.ms' && source === 'default')
    return <span class="muted">that of each worker</span>
  if (value === '') return <span class="muted">empty</span>
  const amount = amountText(setting)
  return (
    <span class="value">
      {amount ?? value}{' '}
      {amount !== null && (
        <small>
          {value} {unit}
        </small>
      )}
    </span>
  )
}

export function Settings({ owner, settings, mayChange, bootstrap, reload }: Props) {
  const [search, setSearch] = useState('')
  const [changed, setChanged] = useState<Setting | null>(null)
  const change: Column<Setting> = {
    name: '',
    cell: each =>
      !each.isReadOnly && (
        <button class="small" aria-label={`Change ${each.name}`} onClick={() => setChanged(each)}>
          Change
        </button>
      )
  }
  const resource = owner.type === 'broker' ? 'the cluster' : `this ${owner.type}`
  if (settings === null) return <Empty title={`You need DescribeConfigs on ${resource} to see these settings.`} />
  const rows = settings.filter(each => `${each.name} ${each.description}`.toLowerCase().includes(search.toLowerCase()))
  const columns = mayChange ? [...COLUMNS, change] : COLUMNS
  return (
    <div class="settings">
      <div class="filter">
        <input
          type="search"
          placeholder="Search settings"
          aria-label="Search settings"
          value={search}
          onInput={inputOf(setSearch)}
        />
        <span class="muted">
          {count(settings.filter(each => each.source !== 'default').length)} changed, shown first
        </span>
      </div>
      <Table label="Settings" columns={columns} rows={rows} keyOf={(each: Setting) => each.name} />
      {changed !== null && (
        <Change
          owner={owner}
          setting={changed}
          bootstrap={bootstrap}
          onClose={() => {
            setChanged(null)
            reload()
          }}
        />
      )}
    </div>
  )
}

interface ChangeProps {
  readonly owner: Owner
  readonly setting: Setting
  readonly bootstrap: string
  readonly onClose: () => void
}

function Change({
  owner,
  setting: { name, value, isSetHere, isSecret, description, unit },
  bootstrap,
  onClose
}: ChangeProps) {
  // Saving an untouched field would override an inherited value, or erase a secret. Typing the same value does set it.
  const [edited, setTyped] = useState<string | null>(null)
  const typed = edited ?? value ?? ''
  const { isBusy, error, run } = useAction()
  const save = (next: string | null): void => {
    void run(async () => {
      await request('PATCH', pathOf(owner.type, owner.name), { settings: { [name]: next } })
      onClose()
    })
  }
  const submit = (event: Event): void => {
    event.preventDefault()
    if (edited === null) onClose()
    else save(edited)
  }
  const hint = name.endsWith('.ms')
    ? 'Milliseconds, or with a unit: 7d, 12h, 30m'
    : name.endsWith('.bytes')
      ? 'Bytes, or with a unit: 1GB, 500MB'
      : capital(unit ?? '')
  return (
    <Dialog title={`Change ${name} of ${owner.type} ${owner.name}`} onClose={onClose}>
      <form onSubmit={submit}>
        {description !== null && <p>{description}</p>}
        <TextField
          label={name}
          hint={hint}
          {...(isSecret && { type: 'password' })}
          autofocus
          value={typed}
          set={setTyped}
        />
        {error !== null && <Problem text={error} />}
        <Terminal
          command={commandLine(bootstrap, [
            'config',
            'set',
            `${owner.type}:${owner.name}`,
            `${name}=${isSecret ? 'SECRET' : typed}`
          ])}
        />
        <footer>
          {isSetHere && (
            <button type="button" disabled={isBusy} onClick={() => save(null)}>
              Use the default
            </button>
          )}
          <button class="main" disabled={isBusy}>
            Save
          </button>
        </footer>
      </form>
    </Dialog>
  )
}
