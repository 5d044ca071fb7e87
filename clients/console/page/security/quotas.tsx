// The quotas of users, client ids and addresses, with the dialog that sets and removes their limits.

import { useState } from 'preact/hooks'
import type { Quota, QuotaList } from '../../contract/security.ts'
import { AmountField } from '../components/amount-field.tsx'
import { ActionDialog, Choice, ListStatus, TextField, useFields } from '../components/forms.tsx'
import { type Column, Empty, Table, useDialog } from '../components/ui.tsx'
import { request, useData } from '../state/api.ts'
import { usePermissions } from '../state/permissions.ts'
import { bytes } from '../text/format.ts'
import { commandLine } from '../text/terminal.ts'

type Entity = Quota['entity']

const REFRESH_MS = 5000
const OF_CLIENTS = {
  producer_byte_rate: 'Bytes written per second',
  consumer_byte_rate: 'Bytes read per second',
  request_percentage: "Percent of a thread's time",
  controller_mutation_rate: 'Partition changes per second'
}
const OF_ADDRESSES = { connection_creation_rate: 'New connections per second' }
const LIMITS: Readonly<Record<string, string>> = { ...OF_CLIENTS, ...OF_ADDRESSES }
/** The keys are the types of an entity, joined by commas. */
const ENTITIES: Readonly<Record<string, string>> = {
  user: 'User',
  'client-id': 'Client id',
  'user,client-id': 'User with a client id',
  ip: 'IP address'
}

const isInBytes = (limit: string): boolean => limit.endsWith('_byte_rate')

export function Quotas({ bootstrap }: { bootstrap: string }) {
  const { data, error, reload } = useData<QuotaList>('quotas', REFRESH_MS)
  const [dialog, setDialog, close] = useDialog<{ quota?: Quota }>(reload)
  const mayChange = usePermissions().cluster('ALTER_CONFIGS')
  const status = <ListStatus data={data} error={error} />
  if (data === null) return status
  const columns: readonly Column<Quota>[] = [
    { name: 'For', cell: each => <span class="value">{each.text}</span> },
    {
      name: 'Limits',
      cell: ({ limits }) =>
        Object.entries(limits).map(([name, value]) => (
          <div>
            {LIMITS[name] ?? name}: <b>{isInBytes(name) ? bytes(value) : value}</b>
          </div>
        ))
    },
    {
      name: '',
      cell: quota =>
        mayChange && (
          <div class="actions">
            <button class="small" aria-label={`Change ${quota.text}`} onClick={() => setDialog({ quota })}>
              Change
            </button>
          </div>
        )
    }
  ]
  return (
    <>
      {status}
      <div class="filter">
        {mayChange && (
          <button class="main" onClick={() => setDialog({})}>
            Add a quota
          </button>
        )}
        <span class="muted">Each broker applies the limits by itself, and slows down a client that exceeds them.</span>
      </div>
      {data.quotas.length === 0 ? (
        <Empty title="There are no quotas." />
      ) : (
        <Table label="Quotas" columns={columns} rows={data.quotas} keyOf={(each: Quota) => each.text} />
      )}
      {dialog !== null && <Change {...dialog} bootstrap={bootstrap} onClose={close} />}
    </>
  )
}

function Change({ quota, bootstrap, onClose }: { quota?: Quota; bootstrap: string; onClose: () => void }) {
  const [typed, setEntity] = useState<Entity>({ user: null })
  const entity: Entity =
    quota?.entity ?? Object.fromEntries(Object.entries(typed).map(([type, name]) => [type, name?.trim() || null]))
  const { changes, field } = useFields(
    Object.fromEntries(Object.keys(LIMITS).map(name => [name, String(quota?.limits[name] ?? '')]))
  )
  const offered = Object.keys('ip' in entity ? OF_ADDRESSES : OF_CLIENTS)
  const textOf = (name: string): string | undefined => changes[name]?.trim()
  const set = offered.filter(textOf)
  const removed = offered.filter(name => textOf(name) === '')
  const limits = Object.fromEntries([...set, ...removed].map(name => [name, textOf(name) || null]))
  const flags = Object.entries(entity).flatMap(([type, name]) =>
    name === null ? [`--default-${type}`] : [`--${type}`, name]
  )
  const commands = [
    ...(set.length > 0 || removed.length === 0
      ? [['set', ...flags, ...set.map(name => `${name}=${textOf(name)}`)]]
      : []),
    ...(removed.length > 0 ? [['remove', ...flags, ...removed]] : [])
  ]
  return (
    <ActionDialog
      title={quota === undefined ? 'Add a quota' : `Quota of ${quota.text}`}
      verb="Save"
      isIncomplete={Object.keys(limits).length === 0}
      command={commands.map(words => commandLine(bootstrap, ['quota', ...words]))}
      action={() => request('PATCH', 'quotas', { entity, limits }).then(onClose)}
      onClose={onClose}
    >
      {quota === undefined ? (
        <EntityFields entity={typed} set={setEntity} />
      ) : (
        <p>Clear a field to remove its limit.</p>
      )}
      <div class="fields limits">
        {offered.map(name =>
          isInBytes(name) ? (
            <AmountField
              label={LIMITS[name] ?? name}
              unit="bytes per second"
              hint="For example 500KB or 5MB"
              placeholder="not set"
              {...field(name)}
            />
          ) : (
            <TextField label={LIMITS[name] ?? name} placeholder="not set" {...field(name)} />
          )
        )}
      </div>
    </ActionDialog>
  )
}

function EntityFields({ entity, set }: { entity: Entity; set: (entity: Entity) => void }) {
  const setTypes = (types: string): void => set(Object.fromEntries(types.split(',').map(type => [type, null])))
  return (
    <div class="fields">
      <Choice label="For" options={ENTITIES} value={Object.keys(entity).join()} set={setTypes} />
      {Object.entries(entity).map(([type, name]) => (
        <TextField
          label={ENTITIES[type] ?? type}
          hint="Leave empty to set the default quota"
          placeholder="the default"
          value={name ?? ''}
          set={(text: string) => set({ ...entity, [type]: text || null })}
        />
      ))}
    </div>
  )
}
