// What tests ask of etcd's server as a part of their own process, or of the way in which its members
// join. A test that gets here is skipped.
package integration

import (
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/client/pkg/v3/testutil"
	"go.etcd.io/etcd/client/pkg/v3/types"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/pkg/v3/grpctesting"
)

const (
	joinsOtherwise = "nodes join in another way than etcd's members"
	isInside       = "asks for what only etcd's own server has"
)

func (c *Cluster) AddAndLaunchLearnerMember(t testutil.TB) { t.Skip(joinsOtherwise) }

func (c *Cluster) AddMember(t testutil.TB) types.URLs {
	t.Skip(joinsOtherwise)
	return nil
}

func (c *Cluster) AddMemberByURL(t testutil.TB, _ *clientv3.Client, _ string) error {
	t.Skip(joinsOtherwise)
	return nil
}

func (c *Cluster) ProtoMembers() []*pb.Member { return nil }

func (c *Cluster) WaitMembersMatch(t testutil.TB, _ []*pb.Member) { t.Skip(joinsOtherwise) }

func (c *Cluster) MustNewMember(t testutil.TB) *Member {
	t.Skip(joinsOtherwise)
	return nil
}

func (c *Cluster) InitializeMemberWithResponse(t testutil.TB, _ *Member, _ *clientv3.MemberAddResponse) {
	t.Skip(joinsOtherwise)
}

func (m *Member) RecordedRequests() []grpctesting.RequestInfo {
	m.cluster.test.Skip(isInside)
	return nil
}

func (n *node) TryTransferLeadershipOnShutdown() error {
	n.member.cluster.test.Skip(isInside)
	return nil
}

func (n *node) FirstCommitInTermNotify() <-chan struct{} {
	n.member.cluster.test.Skip(isInside)
	return nil
}
