// The dialog that creates a topic.

import { useState } from 'preact/hooks'
import type { TopicDraft } from '../../contract/contract.ts'
import { AmountField } from '../components/amount-field.tsx'
import { ActionDialog, Checkbox } from '../components/forms.tsx'
import { Field, inputOf } from '../components/ui.tsx'
import { request } from '../state/api.ts'
import { goTo, linkTo } from '../state/router.ts'
import { commandLine, flag } from '../text/terminal.ts'

export function CreateTopic({ bootstrap, onClose }: { bootstrap: string; onClose: () => void }) {
  const [typedName, setName] = useState('')
  const [partitions, setPartitions] = useState('')
  const [replicas, setReplicas] = useState('')
  const [typedRetention, setRetention] = useState('')
  const [isCompact, setCompact] = useState(false)
  const name = typedName.trim()
  const retention = typedRetention.trim()
  // Compaction alone ignores the retention.
  const expires = retention !== '' && retention !== '-1'
  const settings = {
    ...(isCompact && { 'cleanup.policy': expires ? 'compact,delete' : 'compact' }),
    ...(retention !== '' && { 'retention.ms': retention })
  }
  const draft: TopicDraft = {
    name,
    ...(partitions !== '' && { partitions: Number(partitions) }),
    ...(replicas !== '' && { replicas: Number(replicas) }),
    settings
  }
  const create = async (): Promise<void> => {
    await request('POST', 'topics', draft)
    onClose()
    goTo(linkTo(['topics', name]))
  }
  const words = ['topic', 'create', name || 'NAME', ...flag('--compact', isCompact && !expires)]
  const command = commandLine(bootstrap, words, {
    '-p': partitions,
    '-r': replicas,
    '-s': Object.entries(settings).flatMap(([key, value]) => (value === 'compact' ? [] : `${key}=${value}`))
  })
  return (
    <ActionDialog
      title="Create a topic"
      verb="Create"
      isIncomplete={name === ''}
      command={command}
      action={create}
      onClose={onClose}
    >
      <Field label="Name">
        <input required autofocus spellcheck={false} value={typedName} onInput={inputOf(setName)} />
      </Field>
      <div class="fields">
        <Field label="Partitions" hint="How many consumers of a group can share the work">
          <input type="number" min="1" placeholder="the default" value={partitions} onInput={inputOf(setPartitions)} />
        </Field>
        <Field label="Replicas" hint="On how many brokers each record is stored">
          <input type="number" min="1" placeholder="the default" value={replicas} onInput={inputOf(setReplicas)} />
        </Field>
        <AmountField
          label="Keep records for"
          unit="milliseconds"
          hint="7d, 12h, or -1 without limit"
          placeholder={isCompact ? 'no limit' : 'the default'}
          value={typedRetention}
          set={setRetention}
        />
      </div>
      <Checkbox checked={isCompact} set={setCompact}>
        Keep the last record of each key (compaction)
      </Checkbox>
      {isCompact && expires && (
        <p class="notice warning">The last record of a key is also deleted after {retention}.</p>
      )}
    </ActionDialog>
  )
}
