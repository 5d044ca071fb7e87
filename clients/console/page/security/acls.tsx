// The list of ACLs, with dialogs that add and remove them.

import { useState } from 'preact/hooks'
import { OPERATIONS_OF, WILDCARD } from '../../../../protocol/acls.ts'
import type { Acl, AclList } from '../../contract/security.ts'
import { ActionDialog, Checkbox, type CommandProps, ListStatus, SearchInput } from '../components/forms.tsx'
import { type Column, Empty, Table, useDialog } from '../components/ui.tsx'
import { queryText, request, useList } from '../state/api.ts'
import { usePermissions } from '../state/permissions.ts'
import { linkTo, type Place, showInstead } from '../state/router.ts'
import { capital, plural } from '../text/format.ts'
import { flag } from '../text/terminal.ts'
import { aclCommand, NO_SUBJECT, operationText, RESOURCES, SubjectFields, trimmed } from './acl-fields.tsx'

const REFRESH_MS = 5000

const COLUMNS: readonly Column<Acl>[] = [
  {
    name: 'User',
    cell: ({ principal, host }) => (
      <span class="value">
        {principal}
        {host !== WILDCARD && <span class="muted"> from {host}</span>}
      </span>
    )
  },
  {
    name: 'Rule',
    cell: ({ permission, operation }) => (
      <span class={permission === 'ALLOW' ? 'state ok' : 'state problem'}>
        {permission.toLowerCase()} {operationText(operation)}
      </span>
    )
  },
  {
    name: 'Resource',
    cell: ({ resourceType, patternType, resourceName }) => (
      <span class="value">
        {RESOURCES[resourceType]}
        {patternType === 'PREFIXED' && 's that begin with'} {resourceType !== 'CLUSTER' && <code>{resourceName}</code>}
      </span>
    )
  }
]

export function Acls({ place, bootstrap }: { place: Place; bootstrap: string }) {
  const search = place.query.get('search') ?? ''
  const { data, error, reload } = useList<AclList>(`acls${queryText({ search })}`, REFRESH_MS)
  const [dialog, setDialog, onClose] = useDialog<Acl['permission'] | Acl>(reload)
  const mayAlter = usePermissions().cluster('ALTER')
  const status = <ListStatus data={data} error={error} />
  if (data === null) return status
  const remove = (acl: Acl) => (
    <div class="actions">
      <button class="small danger" aria-label="Remove" title="Remove" onClick={() => setDialog(acl)}>
        ✕
      </button>
    </div>
  )
  const { total, acls } = data
  return (
    <>
      {status}
      <div class="filter">
        <SearchInput
          label="Search ACLs"
          hint="Search: alice write orders"
          value={search}
          set={text => showInstead(linkTo(place.path, { search: text }))}
        />
        {mayAlter && (
          <div class="actions">
            <button class="main" onClick={() => setDialog('ALLOW')}>
              Allow…
            </button>
            <button onClick={() => setDialog('DENY')}>Deny…</button>
          </div>
        )}
      </div>
      {total === 0 ? (
        <Empty title="No ACL was found.">
          <span>Users in super.users need none.</span>
        </Empty>
      ) : (
        <>
          <p class="muted" role="status">
            {plural(total, 'ACL')}
            {total > acls.length && `, the first ${acls.length} are shown; search to find others`}
          </p>
          <Table
            label="ACLs"
            columns={mayAlter ? [...COLUMNS, { name: '', cell: remove }] : COLUMNS}
            rows={acls}
            keyOf={JSON.stringify}
          />
        </>
      )}
      {typeof dialog === 'string' ? (
        <Add permission={dialog} bootstrap={bootstrap} onClose={onClose} />
      ) : (
        dialog !== null && <Remove acl={dialog} bootstrap={bootstrap} onClose={onClose} />
      )}
    </>
  )
}

const ADVICE = {
  ALLOW: 'A producer needs Write on its topics. A consumer needs Read on its topics and on its group.',
  DENY: 'A Deny ACL overrides every Allow ACL. It does not apply to super users.'
}

function Add({ permission, bootstrap, onClose }: CommandProps & Pick<Acl, 'permission'>) {
  const [typed, setSubject] = useState(NO_SUBJECT)
  const subject = trimmed(typed)
  const [checked, setChecked] = useState<Readonly<Record<string, boolean>>>({})
  const offered = [...OPERATIONS_OF[subject.resourceType], 'ALL' as const]
  const operations = offered.filter(each => checked[each])
  const acls = operations.map(
    (operation): Acl => ({ ...subject, host: subject.host || WILDCARD, permission, operation })
  )
  const verb = permission.toLowerCase()
  return (
    <ActionDialog
      title={`${capital(verb)} operations`}
      verb={capital(verb)}
      isIncomplete={acls.length === 0}
      command={aclCommand(bootstrap, [verb], subject, operations)}
      action={() => request('POST', 'acls', { acls }).then(onClose)}
      onClose={onClose}
    >
      <SubjectFields subject={typed} set={setSubject} isPattern />
      <fieldset class="operations">
        <legend>Operations</legend>
        {offered.map(each => (
          <Checkbox
            key={each}
            checked={checked[each] === true}
            set={() => setChecked({ ...checked, [each]: !checked[each] })}
          >
            {operationText(each)}
          </Checkbox>
        ))}
      </fieldset>
      <p class="muted">{ADVICE[permission]}</p>
    </ActionDialog>
  )
}

function Remove({ acl, bootstrap, onClose }: CommandProps & { acl: Acl }) {
  return (
    <ActionDialog
      title="Remove an ACL"
      verb="Remove the ACL"
      isDangerous
      command={aclCommand(bootstrap, ['remove', ...flag('--deny', acl.permission === 'DENY')], acl, [acl.operation])}
      action={() => request('DELETE', `acls${queryText(acl)}`).then(onClose)}
      onClose={onClose}
    >
      <Table label="The ACL" columns={COLUMNS} rows={[acl]} keyOf={JSON.stringify} />
      <p>The change also applies to clients that are connected.</p>
    </ActionDialog>
  )
}
