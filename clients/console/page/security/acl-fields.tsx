// Parts shared by the form that adds an ACL and the form that checks access: the fields for user, address and resource,
// and the equivalent command.
import { CLUSTER_NAME, type ResourceKind } from '../../../../protocol/acls.ts'
import type { Acl } from '../../contract/security.ts'
import { Choice, TextField } from '../components/forms.tsx'
import { capital } from '../text/format.ts'
import { commandLine, flag } from '../text/terminal.ts'

export type Subject = Pick<Acl, 'principal' | 'host' | 'resourceType' | 'resourceName' | 'patternType'>

export const NO_SUBJECT: Subject = {
  principal: '',
  host: '',
  resourceType: 'TOPIC',
  resourceName: '',
  patternType: 'LITERAL'
}

export function trimmed(subject: Subject): Subject {
  const { principal, host, resourceName } = subject
  return { ...subject, principal: principal.trim(), host: host.trim(), resourceName: resourceName.trim() }
}

export const RESOURCES: Readonly<Record<ResourceKind, string>> = {
  TOPIC: 'Topic',
  GROUP: 'Group',
  CLUSTER: 'Cluster',
  TRANSACTIONAL_ID: 'Transactional id',
  DELEGATION_TOKEN: 'Delegation token',
  USER: 'User principal'
}

const isResourceKind = (text: string): text is ResourceKind => Object.hasOwn(RESOURCES, text)

/** DESCRIBE_CONFIGS becomes DescribeConfigs. */
export function operationText(operation: string): string {
  return operation.toLowerCase().split('_').map(capital).join('')
}

interface SubjectProps {
  readonly subject: Subject
  readonly set: (subject: Subject) => void
  /** True in the form that adds an ACL. That form offers wildcards, address ranges and prefixes. */
  readonly isPattern?: boolean
}

export function SubjectFields({ subject, set, isPattern }: SubjectProps) {
  const bound = (key: keyof Subject) => ({
    value: subject[key],
    set: (value: string) => set({ ...subject, [key]: value })
  })
  const setType = (resourceType: string): void => {
    if (!isResourceKind(resourceType)) return
    set({
      ...subject,
      resourceType,
      patternType: 'LITERAL',
      resourceName: resourceType === 'CLUSTER' ? CLUSTER_NAME : ''
    })
  }
  const isNamed = subject.resourceType !== 'CLUSTER'
  const patterns = { LITERAL: 'The whole name', PREFIXED: 'The start of the name' }
  return (
    <>
      <div class="fields">
        <TextField
          label="User"
          hint={isPattern ? '* for every user' : undefined}
          required
          autofocus
          {...bound('principal')}
        />
        <TextField
          label="From address"
          hint={isPattern ? 'An IP address, or a range: 10.0.0.0/8' : undefined}
          placeholder="any"
          {...bound('host')}
        />
      </div>
      <div class="fields">
        <Choice label="Resource" options={RESOURCES} value={subject.resourceType} set={setType} />
        {isNamed && (
          <TextField label="Name" hint={isPattern ? '* for all' : undefined} required {...bound('resourceName')} />
        )}
        {isNamed && isPattern && <Choice label="Compare" options={patterns} {...bound('patternType')} />}
      </div>
    </>
  )
}

export function aclCommand(
  bootstrap: string,
  action: readonly string[],
  subject: Subject,
  operations: readonly string[]
): string {
  const { principal, host, resourceType, resourceName, patternType } = subject
  const dashed = (text: string): string => text.toLowerCase().replace(/[_ ]/g, '-')
  const resource = [
    `--${dashed(RESOURCES[resourceType])}`,
    ...(resourceType === 'CLUSTER' ? [] : [resourceName || 'NAME'])
  ]
  return commandLine(
    bootstrap,
    ['acl', ...action, principal || 'USER', ...resource, ...flag('--prefix', patternType === 'PREFIXED')],
    {
      '--operation': dashed(operations.join()),
      '--host': host
    }
  )
}
