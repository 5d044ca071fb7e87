// The settings of a topic or group with their source. Each can be changed or returned to its default.
import { useState } from 'preact/hooks'
import type { Setting } from '../../contract/contract.ts'
import { request } from '../state/api.ts'
import { commandLine } from '../text/terminal.ts'
import { type Column, Dialog, Empty, Field, inputOf, Problem, Table, Terminal, useAction } from './ui.tsx'

interface Owner {
  readonly type: 'topic' | 'group'
  readonly name: string
}

interface Props {
  readonly owner: Owner
  readonly settings: readonly Setting[] | null
  readonly bootstrap: string
  readonly reload: () => void
}

export function Settings({ owner, settings, bootstrap, reload }: Props) {
  const [search, setSearch] = useState('')
  const [changed, setChanged] = useState<Setting | null>(null)
  const columns: readonly Column<Setting>[] = [
    { name: 'Setting', cell: each => <code>{each.name}</code> },
    { name: 'Value', cell: each => <span class="value">{each.value ?? '–'}</span> },
    {
      name: 'Set for',
      isMinor: true,
      cell: each => <span class={each.isSetHere ? '' : 'muted'}>{each.source}</span>
    },
    {
      name: '',
      cell: each => (
        <button class="small" aria-label={`Change ${each.name}`} onClick={() => setChanged(each)}>
          Change
        </button>
      )
    }
  ]
  if (settings === null) return <Empty title={`You need DescribeConfigs on this ${owner.type} to see its settings.`} />
  const rows = settings.filter(each => each.name.includes(search.toLowerCase()))
  rows.sort((a, b) => Number(b.isSetHere) - Number(a.isSetHere))
  return (
    <>
      <div class="filter">
        <input
          type="search"
          placeholder="Search settings"
          aria-label="Search settings"
          value={search}
          onInput={inputOf(setSearch)}
        />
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
    </>
  )
}

interface ChangeProps {
  readonly owner: Owner
  readonly setting: Setting
  readonly bootstrap: string
  readonly onClose: () => void
}

function Change({ owner, setting: { name, value, isSetHere }, bootstrap, onClose }: ChangeProps) {
  const [typed, setTyped] = useState(value ?? '')
  const { isBusy, error, run } = useAction()
  const save = (next: string | null): void => {
    void run(async () => {
      await request('PATCH', `${owner.type}s/${encodeURIComponent(owner.name)}`, { settings: { [name]: next } })
      onClose()
    })
  }
  const submit = (event: Event): void => {
    event.preventDefault()
    save(typed)
  }
  const hint = name.endsWith('.ms')
    ? 'Milliseconds, or with a unit: 7d, 12h, 30m'
    : name.endsWith('.bytes')
      ? 'Bytes, or with a unit: 1GB, 500MB'
      : ''
  return (
    <Dialog title={`Change ${name} of ${owner.name}`} onClose={onClose}>
      <form onSubmit={submit}>
        <Field label={name} hint={hint}>
          <input autofocus spellcheck={false} value={typed} onInput={inputOf(setTyped)} />
        </Field>
        {error !== null && <Problem text={error} />}
        <Terminal
          command={commandLine(bootstrap, ['config', 'set', `${owner.type}:${owner.name}`, `${name}=${typed}`])}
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
