"""English and Chinese descriptions of the objects and keys for prices, owners and demand requests."""

from govcloud.text import Text

_TITLE = Text("The name shown in reports.", "报表中显示的名称。")
OWNER_KEY_DESCRIPTION = Text("The owner that pays for the department.", "为该部门付费的主管单位。")
BILLING_SECTION_DESCRIPTIONS = {
    "billing": Text(
        "The prices. Without them, `govcloud usage` reports only quantities.",
        "价格。未填写时，`govcloud usage` 只报告用量。",
    ),
    "owners": Text("The organisations that pay for departments.", "为各部门付费的主管单位。"),
    "demand": Text("The requests for more resources, for the yearly plan.", "年度需求计划中的新增资源申请。"),
}

BILLING_OBJECT_DESCRIPTIONS = {
    "Billing": Text("The cloud's currency and prices.", "云的币种与价格。"),
    "PriceList": Text(
        "The prices that change on one day. An omitted price keeps its earlier value, which is 0 at first.",
        "自某日起调整的价格。未填写的价格沿用此前的值，初始为 0。",
    ),
    "Owner": Text("An organisation that pays for departments.", "为部门付费的主管单位。"),
    "DemandRequest": Text("A department's request for more resources at a site.", "部门在某中心的新增资源申请。"),
}

BILLING_KEY_DESCRIPTIONS = {
    "Billing": {
        "currency": Text("The ISO 4217 code of all amounts.", "所有金额的 ISO 4217 币种代码。"),
        "prices": Text("The price lists, oldest first. Keep the old ones.", "价目表，按日期先后排列；旧价目表须保留。"),
        "baseline": Text(
            "The yearly cost of all systems before they moved to the cloud.", "全部系统上云前的年度费用。"
        ),
    },
    "PriceList": {
        "since": Text("The first day, in `time_zone`.", "生效首日，按 `time_zone` 计。"),
        "vcpu_hour": Text(
            "The price of one vCPU of a running server for an hour.", "运行中服务器每 vCPU 每小时的价格。"
        ),
        "ram_gb_hour": Text("The price of 1 GiB of its memory for an hour.", "其每 GiB 内存每小时的价格。"),
        "volume_gb_month": Text("The price of 1 GiB of a volume for a month.", "数据卷每 GiB 每月的价格。"),
        "address_month": Text("The price of a floating IP for a month.", "每个浮动地址每月的价格。"),
        "database_gb_month": Text(
            "The price of 1 GiB in an application's database for a month.", "应用数据库每 GiB 每月的价格。"
        ),
        "object_gb_month": Text(
            "The price of 1 GiB in an application's buckets and folders for a month.",
            "应用的存储桶与文件夹每 GiB 每月的价格。",
        ),
    },
    "Owner": {
        "title": _TITLE,
        "owner": Text("The owner above this one, whose budget includes it.", "上级主管单位；其预算涵盖本单位。"),
        "budget": Text("The most that its declared resources may cost in a year.", "其所声明资源的年度费用上限。"),
        "baseline": Text("The yearly cost of its systems before they moved to the cloud.", "其系统上云前的年度费用。"),
    },
    "DemandRequest": {
        "title": _TITLE,
        "department": Text("The requesting department.", "申请部门。"),
        "site": Text("The site at which the resources are needed.", "需要资源的中心。"),
        "since": Text("The day from which they are needed.", "需要资源的起始日期。"),
        "vcpus": Text("The additional vCPUs.", "新增 vCPU 数。"),
        "ram_gb": Text("The additional memory in GiB.", "新增内存（GiB）。"),
        "disk_gb": Text("The additional block storage in GiB.", "新增块存储（GiB）。"),
        "approved_by": Text(
            "The parties in `duties.supervise` that approved the request. It is pending if there are none.",
            "批准该申请的 `duties.supervise` 单位；为空表示待审批。",
        ),
        "delivered": Text(
            "Whether the topology now declares these resources, so that they are not counted twice.",
            "这些资源是否已在拓扑中声明，以免重复计算。",
        ),
    },
}
