"""The help text of every command, with examples that can be run as shown."""

from commands.help.command_help import EXAMPLE_TOPOLOGY, CommandHelp
from govcloud.text import Text

_USAGE_EXAMPLE = "topology/jinan.yaml"
_ADD = f"govcloud app add {EXAMPLE_TOPOLOGY} justice cases --template small-app --tier standard"
_HOTLINE = f"{EXAMPLE_TOPOLOGY} petitions-hotline"

_EXAMPLE = EXAMPLE_TOPOLOGY
_SIGNER = "--as li.na --key ~/.ssh/id_ed25519"

ROOT_HELP = CommandHelp(
    Text(
        "Deploy, monitor and test a government cloud: two same-city active sites and one remote DR site.",
        "部署、监控和演练“同城双活、异地灾备”的政务云。",
    ),
    ("govcloud init mycity", "cd mycity && govcloud deploy", f"govcloud status {_EXAMPLE} --json"),
)

GROUP_HELP: dict[str, CommandHelp] = {
    "app": CommandHelp(
        Text(
            "Add and list the departments' applications, and manage their credentials.",
            "添加、列出各部门的应用，并管理其凭据。",
        ),
        (f"govcloud app list {_EXAMPLE}",),
    ),
    "usage": CommandHelp(
        Text(
            "Record and bill what the departments use, and plan sizes and capacity.",
            "记录各部门的用量并计费，规划规格与容量。",
        ),
        (f"govcloud usage report {_USAGE_EXAMPLE}",),
    ),
    "state": CommandHelp(
        Text(
            "Inspect the deployment state, and repair or move its backend.",
            "列出、导出、导入和校验部署状态，修复或迁移状态后端。",
        ),
        (f"govcloud state list {_EXAMPLE}",),
    ),
    "secrets": CommandHelp(
        Text("List and renew certificates, passwords and keys.", "查看并轮换证书、口令与密钥。"),
        (f"govcloud secrets list {_EXAMPLE}",),
    ),
    "drill": CommandHelp(
        Text(
            "Run failure drills and test failovers. Drills inject faults, measure from the clients, "
            "always undo the faults, and write a report.",
            "演练各类故障：从外部测量，无论如何都会撤除故障，并出具报告。",
        ),
        (f"govcloud drill run {_EXAMPLE} site-network-loss",),
    ),
    "lab": CommandHelp(
        Text(
            "Run the sites of a topology as real OpenStack clouds on this machine.",
            "在本机上将拓扑中的数据中心运行为真实的 OpenStack 云。",
        ),
        (f"govcloud lab up {_EXAMPLE}",),
    ),
    "report": CommandHelp(
        Text(
            "Show drill reports and verify that their evidence is unmodified.", "查看演练报告，并校验其证据未被篡改。"
        ),
        ("govcloud report show site-network-loss-20261122T020000Z",),
    ),
}

COMMAND_HELP: dict[str, CommandHelp] = {
    "init": CommandHelp(
        Text("Create a commented starter topology.", "生成带注释的新拓扑文件。"),
        ("govcloud init mycity", "govcloud init mycity --database mysql"),
    ),
    "schema": CommandHelp(
        Text(
            "Print the JSON Schema of the topology file, for editor completion.",
            "输出拓扑文件的 JSON Schema，供编辑器补全。",
        ),
        ("govcloud schema > topology.schema.json",),
    ),
    "validate": CommandHelp(
        Text(
            "Check topologies for errors and risks. Report all errors at once, then warn about risky design choices.",
            "校验拓扑文件：一次列出全部错误，再对有风险的设计给出警告。",
        ),
        (
            f"govcloud validate {_EXAMPLE} --strict",
            f"govcloud validate {_EXAMPLE} --strict --base origin/main",
            f"govcloud validate {_EXAMPLE} --output findings.sarif --output tests.xml",
        ),
    ),
    "assess": CommandHelp(
        Text(
            "Report which failures the design survives, which it does not, and why. Deploys nothing.",
            "在建设之前说明各中心能承受哪些故障、不能承受哪些及其原因。",
        ),
        (f"govcloud assess {_EXAMPLE} --open", f"govcloud assess {_EXAMPLE} --base origin/main --output comment.md"),
    ),
    "plan": CommandHelp(
        Text(
            "Show what deploy would change in each stack, without changing anything.",
            "逐个堆栈显示部署将做的变更；不做任何修改。",
        ),
        (f"govcloud plan {_EXAMPLE}",),
    ),
    "preflight": CommandHelp(
        Text(
            "Check that the sites meet the requirements for deploying the cloud.",
            "在首次变更之前，检查各数据中心是否具备建设条件。",
        ),
        (f"govcloud preflight {_EXAMPLE}", f"govcloud preflight {_EXAMPLE} --site donghai --json"),
    ),
    "bundle": CommandHelp(
        Text(
            "Download all packages that hosts without internet access need. Run it on a machine that is online.",
            "在联网机器上收集无法访问互联网的主机所需的全部软件包。",
        ),
        (f"govcloud bundle {_EXAMPLE}", f"govcloud bundle {_EXAMPLE} --refresh"),
    ),
    "deploy": CommandHelp(
        Text(
            "Create the cloud's resources, configure its hosts and smoke-test every service.",
            "部署整个云：创建资源、配置主机，并验证每项服务。",
        ),
        (
            f"govcloud deploy {_EXAMPLE}",
            f"govcloud deploy {_EXAMPLE} --site donghai --until build --yes",
            f"govcloud deploy {_EXAMPLE} --limit quorum --refresh",
        ),
    ),
    "status": CommandHelp(
        Text(
            "Show the health of sites, services and WAN links. Anything unreachable is reported as unknown.",
            "显示数据中心、服务与线路的健康状态；不可达的对象显示为未知。",
        ),
        (f"govcloud status {_EXAMPLE}", f"govcloud status {_EXAMPLE} --readiness"),
    ),
    "recover": CommandHelp(
        Text(
            "Diagnose failures and recover from them. "
            "Shows their client impact and, after confirmation, repairs them or runs the recovery plan.",
            "指出故障组件及其对客户端的影响；确认后执行修复或恢复方案。",
        ),
        (
            f"govcloud recover {_EXAMPLE} --plan-only",
            f"govcloud recover {_EXAMPLE}",
            "govcloud recover city.yaml --application health-registry --to remote",
        ),
    ),
    "switchover": CommandHelp(
        Text(
            "Move the database primary to another site for planned maintenance. Loses no data.",
            "计划内切换：由另一数据中心接替主库，不丢失数据。",
        ),
        (f"govcloud switchover {_EXAMPLE} --to anxi",),
    ),
    "restore": CommandHelp(
        Text(
            "Restore data to a point in time (PITR). Restores an application with its files, a cluster, a database "
            "or a table. "
            "Compares the result with the live data, and can replace the live data with it.",
            "将应用（含文件）、集群、数据库或单个表按时间点恢复，与现网比对，并可回写到现网。",
        ),
        (
            f"govcloud restore {_EXAMPLE}",
            f"govcloud restore {_EXAMPLE} --at '10m ago' --application petitions-hotline",
            f"govcloud restore {_EXAMPLE} --at '10m ago' --table applications --put-back",
            f"govcloud restore {_EXAMPLE} --rebuild",
            f"govcloud restore {_EXAMPLE} --rehearse",
        ),
    ),
    "migrate": CommandHelp(
        Text(
            "Move an application's data to another database service. Use it for a major version upgrade.",
            "将应用的数据迁移到另一个数据库服务，例如下一个主版本。",
        ),
        (f"govcloud migrate {_EXAMPLE} certificates --to citizen-db-17",),
    ),
    "drift": CommandHelp(
        Text(
            "Compare the deployed resources with the topology. Also check that each department matches across sites.",
            "比对现网与拓扑，以及各数据中心之间部门的一致性。",
        ),
        (f"govcloud drift {_EXAMPLE}",),
    ),
    "destroy": CommandHelp(
        Text(
            "Delete all resources that were deployed for this cloud. Existing servers and recovery points stay.",
            "删除为该云部署的全部资源；已有服务器和恢复点会保留。",
        ),
        (f"govcloud destroy {_EXAMPLE}", f"govcloud destroy {_EXAMPLE} --site changle --yes"),
    ),
    "inventory": CommandHelp(
        Text(
            "Print the Ansible dynamic inventory: groups, hosts and their variables as JSON.",
            "按 Ansible 动态清单协议输出主机组、主机及其变量（JSON）。",
        ),
        (
            f"govcloud inventory {_EXAMPLE} --list",
            f"govcloud inventory {_EXAMPLE} --host quorum-donghai-1",
            f"govcloud inventory {_EXAMPLE} --output by-hand",
        ),
    ),
    "routes": CommandHelp(
        Text(
            "List the department subnets and their next hops. The network team needs them to configure routes.",
            "列出各部门子网及其下一跳，供网络管理方配置路由。",
        ),
        (f"govcloud routes {_EXAMPLE}", f"govcloud routes {_EXAMPLE} --site donghai --json"),
    ),
    "timers": CommandHelp(
        Text(
            "Write the systemd units for recurring work. "
            "They renew certificates, test restores, check readiness, run drills and copy servers. "
            "Usage is recorded if the topology has `billing`, or with --every.",
            "生成定期任务的 systemd 单元。这些任务包括证书续期、恢复测试、就绪检查、演练和整机复制。"
            "拓扑含 `billing` 或指定 --every 时才采集用量。",
        ),
        (f"govcloud timers {_EXAMPLE}", f"govcloud timers {_EXAMPLE} --schedule 'Tue 03:00' --output units"),
    ),
    "secrets list": CommandHelp(
        Text("List the certificates and their expiry dates.", "列出各证书的到期日。"),
        (f"govcloud secrets list {_EXAMPLE}",),
    ),
    "secrets authority": CommandHelp(
        Text("Print the CA certificates that clients must trust.", "输出客户端须信任的 CA 证书。"),
        (f"govcloud secrets authority {_EXAMPLE} > ca.crt",),
    ),
    "secrets renew": CommandHelp(
        Text("Rotate secrets while the services keep running.", "在服务运行期间轮换密钥。"),
        (f"govcloud secrets renew {_EXAMPLE}", f"govcloud secrets renew {_EXAMPLE} all"),
    ),
    "state list": CommandHelp(
        Text("List the stacks of one cloud or of all clouds.", "列出某个云或所有云的堆栈。"),
        ("govcloud state list", f"govcloud state list {_EXAMPLE}"),
    ),
    "state export": CommandHelp(
        Text(
            "Print the state of one stack as a Pulumi deployment (version 3). Secrets stay encrypted.",
            "以 Pulumi 部署格式（第 3 版）输出一个堆栈的状态；密文保持加密。",
        ),
        ("govcloud state export quanzhou.donghai.foundation > foundation.json",),
    ),
    "state import": CommandHelp(
        Text("Replace the state of one stack with a Pulumi deployment file.", "用 Pulumi 部署文件替换一个堆栈的状态。"),
        ("govcloud state import quanzhou.donghai.foundation foundation.json",),
    ),
    "state recover": CommandHelp(
        Text(
            "Rebuild lost state from the resources that exist at the sites.",
            "在没有状态的机器上，依据现网重建状态。",
        ),
        (
            f"govcloud state recover {_EXAMPLE}",
            f"govcloud state recover {_EXAMPLE} --site donghai --key ~/.ssh/id_ed25519",
        ),
    ),
    "state verify": CommandHelp(
        Text(
            "Check that every stack's state is readable, complete and has no pending operations.",
            "校验所有状态可读、完整且没有未完成的操作。",
        ),
        ("govcloud state verify", f"govcloud state verify {_EXAMPLE}"),
    ),
    "state sync": CommandHelp(
        Text(
            "Repair a state backend. Use it if the backend is empty, restored from a backup or has diverged.",
            "修复为空、已从备份恢复或与本机状态分叉的状态后端。",
        ),
        (f"govcloud state sync {EXAMPLE_TOPOLOGY}", f"govcloud state sync {EXAMPLE_TOPOLOGY} --prefer local"),
    ),
    "state adopt": CommandHelp(
        Text(
            "Replace the local state with the state in the backend. The local files are backed up first.",
            "用状态后端中的状态替换本机状态；本机文件会先行备份。",
        ),
        (f"govcloud state adopt {EXAMPLE_TOPOLOGY}",),
    ),
    "state move": CommandHelp(
        Text(
            "Move a cloud's state to another backend, or add or replace replicas of the backend.",
            "将云的状态迁移到另一个状态后端，或增加、替换状态后端的副本。",
        ),
        (f"govcloud state move {EXAMPLE_TOPOLOGY} --to s3://govcloud/state",),
    ),
    "join": CommandHelp(
        Text(
            "Set up this machine from a shared state backend. Fetch the state and the last deployed topologies.",
            "让本机接入共享的状态后端：取得状态和最近部署的拓扑文件。",
        ),
        ("govcloud join s3://govcloud/state", "govcloud join file:///mnt/shared --output cities"),
    ),
    "drill list": CommandHelp(
        Text(
            "List the drill scenarios and what is overdue. For a topology, show when each service was last drilled.",
            "列出全部演练场景；指定拓扑时，还列出各项最近一次演练及逾期情况。",
        ),
        ("govcloud drill list", f"govcloud drill list {_EXAMPLE}"),
    ),
    "drill show": CommandHelp(
        Text("Print the YAML source of a scenario.", "显示一个场景的 YAML 原文。"),
        ("govcloud drill show site-network-loss",),
    ),
    "drill plan": CommandHelp(
        Text(
            "Show the steps and predicted times of a drill. Runs nothing (tabletop exercise).",
            "显示演练将执行的步骤与预计时间；不做任何操作（桌面推演）。",
        ),
        (f"govcloud drill plan {_EXAMPLE} site-network-loss",),
    ),
    "drill run": CommandHelp(
        Text(
            "Run a drill. Check health, measure a baseline, inject faults, recover, check stability, undo the faults, "
            "count lost writes and write the report.",
            "执行演练。步骤为门禁检查、测量基线、注入故障、恢复、稳定观察、撤除故障、重新加入、核对数据、生成报告。",
        ),
        (
            f"govcloud drill run {_EXAMPLE} site-network-loss",
            f"govcloud drill run {_EXAMPLE} both-active-lost --approval li.na.approval --allow-data-loss",
            f"govcloud drill run {_EXAMPLE} failback --site donghai",
        ),
    ),
    "approve": CommandHelp(
        Text(
            "Read and sign, as the second approver, a plan that may lose data. Your key must be in the approvers file.",
            "作为第二人阅读并签署可能丢失数据的方案；执行时依据批准人文件核验。",
        ),
        (f"govcloud approve {_EXAMPLE} --plan 8dca77ca74d2.plan {_SIGNER} --output li.na.approval",),
    ),
    "vouch": CommandHelp(
        Text(
            "Sign an attestation that a lost site's databases and protected servers are off. "
            "Needed when both the site's hosts and its OpenStack API are unreachable.",
            "签署断电确认，证明失效中心的数据库及受保护的服务器已关闭。在其主机与云平台均不可达时使用。",
        ),
        (f"govcloud vouch {_EXAMPLE} --site donghai {_SIGNER} --output donghai.off",),
    ),
    "drill resume": CommandHelp(
        Text(
            "Resume a drill whose govcloud process died. First checks whether its interrupted steps took effect.",
            "继续执行因控制程序终止而中断的演练；结果未知的步骤会先到现网核实。",
        ),
        (f"govcloud drill resume {_EXAMPLE}",),
    ),
    "drill heal": CommandHelp(
        Text(
            "Undo the faults injected by one drill, or by all unfinished drills. Safe to repeat.",
            "撤除一次或所有未结束演练的全部故障；可重复执行。",
        ),
        (f"govcloud drill heal {_EXAMPLE}",),
    ),
    "drill history": CommandHelp(
        Text("List the drill runs and automatic failovers of a cloud.", "列出某个云的历次演练与自动切换记录。"),
        (f"govcloud drill history {_EXAMPLE}",),
    ),
    "app add": CommandHelp(
        Text(
            "Add an application to the topology file. Checks quota, site capacity and database connections.",
            "将新应用写入拓扑文件；须通过校验，且配额、中心容量与数据库连接数均足够。",
        ),
        (
            f"{_ADD} --from redmine --dr-count 1 --size-gb attachments=50 --allow-drills all",
            f"{_ADD} --database citizen-db",
        ),
    ),
    "app probe": CommandHelp(
        Text(
            "Try an application's probe against a URL, and show each step. It writes and deletes one test record.",
            "对指定 URL 试运行应用的探针并显示每个步骤；会写入并删除一条测试记录。",
        ),
        (
            "govcloud app probe redmine --url http://127.0.0.1:3000 --secret probe_key=key.txt",
            f"govcloud app probe {_HOTLINE} --url https://hotline.example.org --secret probe_key=key.txt",
        ),
    ),
    "app list": CommandHelp(
        Text(
            "List the applications, who manages each, and whether its data is protected.",
            "列出各应用、其运行方式及数据是否受到保护。",
        ),
        (f"govcloud app list {EXAMPLE_TOPOLOGY}",),
    ),
    "app load": CommandHelp(
        Text(
            "Load existing data into a managed application. Files go into a folder or bucket, a dump into a database.",
            "将现有文件复制到托管应用的文件夹或存储桶，或将转储文件载入数据库。",
        ),
        (
            f"govcloud app load {_HOTLINE} attachments --from old-server/files",
            "govcloud app load city.yaml news-site db --from site.sql.gz",
            "govcloud app load city.yaml cases db --from cases.dump --source-role web",
        ),
    ),
    "app credentials": CommandHelp(
        Text(
            "Print an application's connection details, including its passwords and secrets.",
            "输出应用的连接信息，包括口令与密钥。",
        ),
        (f"govcloud app credentials {_HOTLINE}", f"govcloud app credentials {_HOTLINE} --output hotline-access"),
    ),
    "app secret": CommandHelp(
        Text(
            "Set or rotate an application's secret, database password or S3 key. The next deploy applies it.",
            "设置或轮换应用的某个密钥、数据库口令或 S3 密钥；下次部署时生效。",
        ),
        (
            f"govcloud app secret {_HOTLINE} sms_token --from-file token.txt",
            f"govcloud app secret {_HOTLINE} db --rotate",
        ),
    ),
    "app certificate": CommandHelp(
        Text(
            "Set the TLS certificate for a managed application's own domain. The next deploy applies it.",
            "设置托管应用自有域名的 TLS 证书；下次部署时生效。",
        ),
        (f"govcloud app certificate {_HOTLINE} --certificate chain.pem --key key.pem",),
    ),
    "usage record": CommandHelp(
        Text("Take one reading of usage and load. It does not lock the cloud.", "采集一次用量与负载；不会锁定该云。"),
        (f"govcloud usage record {_USAGE_EXAMPLE}",),
    ),
    "usage report": CommandHelp(
        Text(
            "Show the usage, cost, budgets and savings of a month or a year.",
            "显示某月或某年的用量、费用、预算与节省额。",
        ),
        (f"govcloud usage report {_USAGE_EXAMPLE} --output bill.csv --output bill.html",),
    ),
    "usage plan": CommandHelp(
        Text("Check a year's demand requests against the sites' capacity.", "对照各中心的容量检查年度需求计划。"),
        ("govcloud usage plan topology/zhoushan.yaml --year 2027",),
    ),
    "usage advise": CommandHelp(
        Text("Find servers that are larger than their measured load needs.", "根据实测负载找出规格过大的服务器。"),
        (f"govcloud usage advise {_USAGE_EXAMPLE} --output smaller.patch",),
    ),
    "lab check": CommandHelp(
        Text(
            "Check whether this machine can run the lab, and list what is missing.",
            "检查本机能否运行实验环境，并指出缺少什么。",
        ),
        (f"govcloud lab check {_EXAMPLE}",),
    ),
    "lab up": CommandHelp(
        Text(
            "Start the sites of a topology as real OpenStack clouds and write clouds.yaml.",
            "把拓扑中的数据中心建成真实的 OpenStack，并写出 clouds.yaml。",
        ),
        (f"govcloud lab up {_EXAMPLE}",),
    ),
    "lab down": CommandHelp(
        Text("Stop the lab and remove everything it created.", "拆除实验环境，并清除其创建的全部内容。"),
        (f"govcloud lab down {_EXAMPLE}",),
    ),
    "lab status": CommandHelp(
        Text("Show which parts of the lab are running.", "显示实验环境的运行情况。"),
        (f"govcloud lab status {_EXAMPLE}",),
    ),
    "lab cut": CommandHelp(
        Text(
            "Disconnect sites, links, carriers or hosts. Traffic within a disconnected site is not affected.",
            "切断数据中心、线路、运营商或主机；数据中心内部不受影响。",
        ),
        (f"govcloud lab cut {_EXAMPLE} --site donghai", f"govcloud lab cut {_EXAMPLE} --link donghai-anxi-unicom"),
    ),
    "lab slow": CommandHelp(
        Text(
            "Degrade WAN links: add latency or packet loss, or limit bandwidth.",
            "劣化线路：增加时延、丢包，或限制带宽。",
        ),
        (f"govcloud lab slow {_EXAMPLE} --carrier telecom --latency 20 --loss 1",),
    ),
    "lab heal": CommandHelp(
        Text(
            "Undo `lab cut` and `lab slow`, everywhere or for the given targets.",
            "撤销全部或指定对象的断网与线路劣化。",
        ),
        (f"govcloud lab heal {_EXAMPLE}", f"govcloud lab heal {_EXAMPLE} --site donghai"),
    ),
    "lab power": CommandHelp(
        Text(
            "Cut the power of sites, feeds or hosts abruptly, or restore it. A site's servers then stay off.",
            "立即切断数据中心、供电线路或主机的电源，或恢复供电。数据中心恢复供电后，其云服务器仍保持关机。",
        ),
        (f"govcloud lab power off {_EXAMPLE} --feed grid-west", f"govcloud lab power on {_EXAMPLE} --feed grid-west"),
    ),
    "lab shell": CommandHelp(
        Text(
            "Open a shell on a host, or on the operator workstation of a site.",
            "在主机或数据中心的运维终端上打开命令行。",
        ),
        (
            f"govcloud lab shell {_EXAMPLE} citizen-db-donghai-1",
            f"govcloud lab shell {_EXAMPLE} donghai -- ping -c 1 10.250.0.1",
        ),
    ),
    "report show": CommandHelp(
        Text(
            "Regenerate a drill's report from its journal and show it. The exit code reflects the verdict.",
            "依据日志重新生成并显示演练报告；退出码为其判定。",
        ),
        (
            "govcloud report show site-network-loss-20261122T020000Z",
            "govcloud report show site-network-loss-20261122T020000Z --output report.html",
        ),
    ),
    "report metrics": CommandHelp(
        Text(
            "Print the latest drill and restore test results as Prometheus metrics.",
            "以 Prometheus 格式输出最近的演练与恢复测试结果。",
        ),
        (f"govcloud report metrics {_EXAMPLE} > drills.prom",),
    ),
    "report verify": CommandHelp(
        Text(
            "Verify offline that a drill's journal, client attempt log and report are unmodified.",
            "离线校验演练的日志、客户端请求记录与报告未被篡改。",
        ),
        ("govcloud report verify drills/site-network-loss-20261122T020000Z --head changle/head.json",),
    ),
}
