package api

import (
	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/internal/handler"
)

// newRoutes returns every route of package spec, with its name in metrics and the function that answers it.
func (s *Server) newRoutes() []route {
	counters := handler.NewCounters()
	return append(sessionRoutes(),
		native(spec.ReadNode, "read", (*call).readNode),
		native(spec.ReadChildren, "read", (*call).readChildren),
		native(spec.ReadSubtree, "read", (*call).readSubtree),
		native(spec.ReadACL, "read", (*call).readACL),
		handle(spec.ReadQuota, "read", (*call).reading, handler.ReadQuota),
		native(spec.PutNode, "put", (*call).putNode),
		native(spec.PutACL, "put", (*call).putACL),
		native(spec.PutQuota, "put", (*call).putQuota),
		native(spec.CreateSequence, "create", (*call).createSequence),
		native(spec.DeleteNode, "delete", (*call).deleteNode),
		native(spec.DeleteQuota, "delete", (*call).deleteQuota),
		native(spec.RunTxn, "txn", (*call).runTxn),
		native(spec.Watch, "watch", (*call).watch),
		uncounted(local(spec.WebSocket, "ws", (*call).webSocket)),

		act(spec.ListLocks, "lock_read", (*call).anonymous, handler.ListLocks),
		act(spec.ReadLock, "lock_read", (*call).anonymous, handler.ReadLock),
		claim(spec.AcquireLock, "lock", handler.AcquireLock),
		unthrottled(inSession(spec.ReleaseLock, "lock_write", handler.ReleaseLock)),
		act(spec.BreakLock, "lock_write", (*call).anonymous, handler.BreakLock),
		unthrottled(act(spec.RenewLock, "lock_write", (*call).owner, handler.RenewLock)),

		act(spec.ListElections, "election_read", (*call).anonymous, handler.ListElections),
		observe(spec.ReadElection, "election_read", handler.AwaitLeader, handler.ReadElection),
		claim(spec.StartCampaign, "campaign", handler.StartCampaign),
		unthrottled(inSession(spec.Resign, "election_write", handler.Resign)),
		unthrottled(act(spec.RenewTerm, "election_write", (*call).owner, handler.RenewTerm)),
		act(spec.TransferElection, "election_write", (*call).anonymous, handler.TransferElection),

		act(spec.ReadFence, "fence", (*call).anonymous, handler.ReadFence),
		act(spec.PassFence, "fence", (*call).anonymous, handler.PassFence),

		handle(spec.ListCounters, "counter_read", (*call).reading, handler.ListCounters),
		poll(spec.ReadCounter, "counter_read", handler.CounterChanges, handler.ReadCounter),
		handle(spec.AddToCounter, "counter_write", (*call).writingOnce, counters.Add),
		handle(spec.SetCounter, "counter_write", (*call).writingOnce, counters.Set),
		handle(spec.DeleteCounter, "counter_write", (*call).writingOnce, handler.DeleteCounter),

		handle(spec.ListGroups, "group_read", (*call).reading, handler.ListGroups),
		poll(spec.ReadGroup, "group_read", handler.GroupChanges, handler.ReadGroup),
		claim(spec.JoinGroup, "group_write", handler.JoinGroup),
		handle(spec.LeaveGroup, "group_write", (*call).writing, handler.LeaveGroup),

		handle(spec.ListBarriers, "barrier_read", (*call).reading, handler.ListBarriers),
		observe(spec.AwaitBarrier, "barrier_read", handler.AwaitBarrier, handler.ReadBarrier),
		handle(spec.CloseBarrier, "barrier_write", (*call).writing, handler.CloseBarrier),
		handle(spec.LiftBarrier, "barrier_write", (*call).writing, handler.LiftBarrier),
		handle(spec.ReadRound, "barrier_read", (*call).reading, handler.ReadRound),
		claim(spec.EnterBarrier, "barrier_write", handler.EnterBarrier),
		native(spec.LeaveBarrier, "barrier_write", (*call).leaveBarrier),

		handle(spec.ListLatches, "barrier_read", (*call).reading, handler.ListLatches),
		observe(spec.AwaitLatch, "barrier_read", handler.AwaitLatch, handler.ReadLatch),
		handle(spec.SetLatch, "barrier_write", (*call).writing, handler.SetLatch),
		handle(spec.CountDown, "barrier_write", (*call).writingOnce, handler.CountDown),
		handle(spec.DeleteLatch, "barrier_write", (*call).writingOnce, handler.DeleteLatch),

		handle(spec.ListQueues, "queue_read", (*call).reading, handler.ListQueues),
		poll(spec.ReadQueue, "queue_read", handler.QueueChanges, handler.ReadQueue),
		handle(spec.ConfigureQueue, "queue_write", (*call).writing, handler.ConfigureQueue),
		handle(spec.DeleteQueue, "queue_write", (*call).writingOnce, handler.DeleteQueue),
		handle(spec.ListItems, "queue_read", (*call).reading, handler.ListItems),
		handle(spec.PushItem, "queue_write", (*call).writingOnce, handler.PushItem),
		native(spec.ReceiveItem, "queue_write", (*call).receiveItem),
		handle(spec.AckItem, "queue_write", (*call).writingOnce, handler.AckItem),
		handle(spec.ReturnItem, "queue_write", (*call).writingOnce, handler.ReturnItem),
		handle(spec.ListFailedItems, "queue_read", (*call).reading, handler.ListFailedItems),
		handle(spec.DropFailedItem, "queue_write", (*call).writingOnce, handler.DropFailedItem),
		handle(spec.ReturnFailedItem, "queue_write", (*call).writingOnce, handler.ReturnFailedItem),

		handle(spec.ListOnce, "once_read", (*call).reading, handler.ListOnce),
		handle(spec.ReadOnce, "once_read", (*call).reading, handler.ReadOnce),
		native(spec.BeginOnce, "once_write", (*call).beginOnce),
		unthrottled(act(spec.EndOnce, "once_write", (*call).owner, handler.EndOnce)),
		unthrottled(act(spec.FailOnce, "once_write", (*call).owner, handler.FailOnce)),

		poll(spec.ListServices, "service_read", handler.ServiceListChanges, handler.ListServices),
		poll(spec.ResolveService, "service_read", handler.ServiceChanges, handler.ResolveService),
		handle(spec.ReadInstance, "service_read", (*call).reading, handler.ReadInstance),
		onSocket(native(spec.RegisterInstance, "service_write", (*call).registerInstance), spec.RegisterInstance, handler.RegisterInstance),
		handle(spec.UpdateInstance, "service_write", (*call).writing, handler.UpdateInstance),
		onSocket(handle(spec.DeregisterInstance, "service_write", (*call).writing, handler.DeregisterInstance),
			spec.DeregisterInstance, handler.DeregisterInstance),

		handle(spec.ListConfigs, "config_read", (*call).reading, handler.ListConfigs),
		native(spec.ReadConfig, "config_read", (*call).readConfig),
		native(spec.PutConfig, "config_write", (*call).putConfig),
		handle(spec.ReadConfigHistory, "config_read", (*call).reading, handler.ReadConfigHistory),
		handle(spec.DiffConfig, "config_read", (*call).reading, handler.DiffConfig),
		native(spec.RollBackConfig, "config_write", (*call).rollBackConfig),

		status(spec.ShowCluster, handler.ShowCluster),
		local(spec.ShowHealth, "cluster", (*call).showHealth),
		status(spec.ShowMembers, handler.ShowMembers),
		status(spec.ShowLeader, handler.ShowLeader),
		local(spec.ShowSettings, "cluster", (*call).showSettings),
		local(spec.RaiseLevel, "upgrade", (*call).raiseLevel),
		handle(spec.ShowLimits, "limits", (*call).reading, handler.ShowLimits),
		native(spec.SetLimits, "set_limits", (*call).setLimits),
		native(spec.WhoAmI, "info", (*call).whoami),
		handle(spec.ListQuotas, "quotas", (*call).reading, handler.ListQuotas),

		handle(spec.ListAccounts, "access", (*call).reading, handler.ListAccounts),
		handle(spec.ReadAccount, "access", (*call).reading, handler.ReadAccount),
		handle(spec.PutAccount, "access", (*call).administering, handler.PutAccount),
		handle(spec.DeleteAccount, "access", (*call).administering, handler.DeleteAccount),
		handle(spec.PutToken, "access", (*call).administering, handler.PutToken),
		handle(spec.DeleteToken, "access", (*call).administering, handler.DeleteToken),
		handle(spec.ListRules, "access", (*call).reading, handler.ListRules),
		handle(spec.ReadRule, "access", (*call).reading, handler.ReadRule),
		handle(spec.PutRule, "access", (*call).administering, handler.PutRule),
		handle(spec.DeleteRule, "access", (*call).administering, handler.DeleteRule),

		uncounted(local(spec.Livez, "health", (*call).livez)),
		uncounted(local(spec.Readyz, "health", (*call).readyz)),
		uncounted(local(spec.Startupz, "health", (*call).startupz)),
		uncounted(native(spec.ShowMetrics, "info", s.scraper())),
		uncounted(local(spec.ListProfiles, "info", (*call).listProfiles)),
		uncounted(local(spec.TakeProfile, "info", (*call).takeProfile)),
		local(spec.ShowVersion, "info", (*call).showVersion),
		local(spec.ShowOpenAPI, "info", (*call).showOpenAPI),
	)
}
