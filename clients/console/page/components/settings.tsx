// The settings of a topic, group or broker with their unit, description and source.
// Each can be changed or returned to its default.

import { useState } from 'preact/hooks'
import type { Setting, SettingsResult } from '../../contract/contract.ts'
import { pathOf } from '../../contract/paths.ts'
import { request } from '../state/api.ts'
import { capital, count } from '../text/format.ts'
import { amountText } from '../text/setting-value.ts'
import { commandLine } from '../text/terminal.ts'
import { type AmountUnit, editableDuration, readAmount } from '../text/typed-amount.ts'
import { AmountField } from './amount-field.tsx'
import { ActionDialog, Checkbox, type CommandProps, SearchInput, TextField } from './forms.tsx'
import { type Column, Empty, Table, useDialog } from './ui.tsx'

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
  const [changed, setChanged, close] = useDialog<Setting>(reload)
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
  const rows = settings.filter(each =>
    `${each.name} ${each.description}`.toLowerCase().includes(search.trim().toLowerCase())
  )
  const columns = mayChange ? [...COLUMNS, change] : COLUMNS
  return (
    <div class="settings">
      <div class="filter">
        <SearchInput label="Search settings" hint="Search settings" value={search} set={setSearch} />
        <span class="muted">
          {count(settings.filter(each => each.source !== 'default').length)} changed, shown first
        </span>
      </div>
      <Table label="Settings" columns={columns} rows={rows} keyOf={(each: Setting) => each.name} />
      {changed !== null && <Change owner={owner} setting={changed} bootstrap={bootstrap} onClose={close} />}
    </div>
  )
}

interface ChangeProps extends CommandProps {
  readonly owner: Owner
  readonly setting: Setting
}

type Loss = NonNullable<SettingsResult['loss']>

/** Records go on ageing while the user reads the warning, so a confirmation also covers this share more. */
const AGEING = 0.1

function Change({ owner, setting, bootstrap, onClose }: ChangeProps) {
  const { name, value, isSetHere, isSecret, description, unit } = setting
  // Saving an untouched field would override an inherited value, or erase a secret. Typing the same value does set it.
  const [edited, setEdited] = useState<string | null>(null)
  const [isReset, setReset] = useState(false)
  const [warned, setWarned] = useState<{ next: string | null; loss: Loss } | null>(null)
  const typed = edited ?? (unit === 'milliseconds' ? editableDuration(value ?? '') : (value ?? ''))
  const next = isReset ? null : isSecret ? typed : plainAmount(typed, unit)
  const loss = warned?.next === next ? warned.loss : null
  const save = async (): Promise<void> => {
    if (edited === null && !isReset) return onClose()
    const send = (more: object): Promise<SettingsResult> =>
      request('PATCH', pathOf(owner.type, owner.name), { settings: { [name]: next }, ...more })
    if (loss === null && owner.type !== 'group') {
      const preview = await send({ dryRun: true })
      if (preview.loss !== undefined) return setWarned({ next, loss: preview.loss })
    }
    const accepted = loss === null ? {} : { maxDeleted: Math.floor((loss.records ?? 1) * (1 + AGEING)) }
    await send(accepted).finally(() => setWarned(null))
    onClose()
  }
  const of = `${owner.type}:${owner.name}`
  const words = next === null ? ['delete', of, name] : ['set', of, `${name}=${isSecret ? 'SECRET' : typed.trim()}`]
  return (
    <ActionDialog
      title={`Change ${name} of ${owner.type} ${owner.name}`}
      verb={loss === null ? 'Save' : 'Save, and delete the records'}
      isDangerous={loss !== null}
      command={commandLine(bootstrap, ['config', ...words])}
      action={save}
      onClose={onClose}
    >
      {description !== null && <p>{description}</p>}
      {!isReset && <ValueField setting={setting} value={typed} set={setEdited} />}
      {isSetHere && (
        <Checkbox checked={isReset} set={setReset}>
          Use the default
        </Checkbox>
      )}
      {loss !== null && (
        <p class="notice warning" role="alert">
          {capital(loss.text)}.
        </p>
      )}
    </ActionDialog>
  )
}

const isAmount = (unit: Setting['unit']): unit is AmountUnit =>
  unit === 'milliseconds' || unit === 'bytes' || unit === 'bytes per second'

/** The broker's API finds a unit only in the usual names of settings. */
function plainAmount(typed: string, unit: Setting['unit']): string {
  const reading = isAmount(unit) ? readAmount(typed, unit) : null
  return reading !== null && 'value' in reading ? reading.value : typed.trim()
}

function ValueField({ setting, ...field }: { setting: Setting; value: string; set: (value: string) => void }) {
  const { name, unit, isSecret } = setting
  if (!isAmount(unit)) {
    return (
      <TextField label={name} hint={capital(unit ?? '')} {...(isSecret && { type: 'password' })} autofocus {...field} />
    )
  }
  const hint = unit === 'milliseconds' ? 'With a unit: 7d, 12h, 30s, 500ms' : `${capital(unit)}, or with a unit: 500MB`
  return <AmountField label={name} unit={unit} hint={hint} autofocus {...field} />
}
