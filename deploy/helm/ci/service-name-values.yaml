# For nsqds that know only the name of the Service.
nsqlookupd:
  nsqdsConnectTo: service
