// Which protections the node that sent this page has.

import { byId, element, keep, setAttributes, setText } from './dom.js';

const NAMES = {
  client_tls: 'client TLS',
  client_certificates: 'client certificates',
  peer_tls: 'peer TLS',
  gossip_encryption: 'gossip encryption',
  authentication: 'authentication',
  dashboard: 'dashboard protection',
  backup_encryption: 'backup encryption',
};

export function showProtections({ status }) {
  keep(byId('protections'), Object.entries(status.protections ?? {}), ([name]) => name, () => element('li'), (item, [name, isOn]) => {
    setText(item, `${isOn ? '\u2713' : '\u2717'} ${NAMES[name] ?? name} ${isOn ? 'on' : 'off'}`);
    setAttributes(item, { 'data-tone': isOn ? 'good' : null });
  });
}
