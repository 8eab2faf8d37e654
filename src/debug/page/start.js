// For a node that is alone: what to type to see something happen, and to make it three.

import { byId, setText } from './dom.js';

const LOOPBACK = /^(127\.|localhost:|\[::1\])/;

// Of "127.0.0.1:9000": "127.0.0.1" and 9000.
function split(address) {
  const end = address.lastIndexOf(':');
  return [address.slice(0, end), Number(address.slice(end + 1))];
}

// node-1 is followed by node-2 and node-3.
function nextNames(id) {
  const [, stem, digits] = /^(.*?)-?(\d*)$/.exec(id);
  const first = Number(digits || 1) + 1;
  return { stem, numbers: [first, first + 1] };
}

const putText = ({ address }) => `export PATH=$PWD/build/bin:$PATH PHALANX_ADDR=${address}
phalanx put color blue`;

// On this machine, each with ports of its own.
function nodesHere({ id, address, http_address: http }) {
  const [host, port] = split(address);
  const [httpHost, httpPort] = split(http);
  const debug = http ? `${httpHost}:$((${httpPort} + n))` : 'off';
  const { stem, numbers } = nextNames(id);
  return `for n in ${numbers.join(' ')}; do
  NODE_ID=${stem}-$n PEERS=${id}=${address},${stem}-$n=${host}:$((${port} + n)) \\
    GRPC_ADDR=${host}:$((${port} + n)) DEBUG_ADDR=${debug} \\
    DATA_DIR=./data-$n phalanx-server 2>${stem}-$n.log &
  until phalanx member add ${stem}-$n; do sleep 1; done
  until phalanx member promote ${stem}-$n; do sleep 1; done
done`;
}

function nodesElsewhere({ id, address }) {
  const { stem, numbers: [n] } = nextNames(id);
  return `# on another machine, whose address is HOST
NODE_ID=${stem}-${n} PEERS=${id}=${address},${stem}-${n}=HOST:9000 phalanx-server
# then anywhere
phalanx member add ${stem}-${n}
phalanx member promote ${stem}-${n}`;
}

export function showStart({ status: { node, cluster }, nodes }) {
  const isAlone = nodes.length === 1 && cluster.voters === 1;
  document.body.classList.toggle('is-alone', isAlone);
  byId('start').hidden = !isAlone;
  if (!isAlone) return;
  setText(byId('start-put'), putText(node));
  setText(byId('start-nodes'), LOOPBACK.test(node.address) ? nodesHere(node) : nodesElsewhere(node));
}
