<?php
$wgSitename = getenv('MEDIAWIKI_SITE_NAME');
$wgServer = PHP_SAPI === 'cli' ? 'http://localhost' : WebRequest::detectServer();
$wgScriptPath = '';
$wgSecretKey = getenv('MEDIAWIKI_SECRET_KEY');

// Like most images, this one knows neither TLS for its database nor a password for Redis.
$wgDBtype = 'mysql';
$wgDBserver = getenv('MEDIAWIKI_DB_HOST');
$wgDBname = getenv('MEDIAWIKI_DB_NAME');
$wgDBuser = getenv('MEDIAWIKI_DB_USER');
$wgDBpassword = getenv('MEDIAWIKI_DB_PASSWORD');
$wgObjectCaches['redis'] = ['class' => 'RedisBagOStuff', 'servers' => [getenv('MEDIAWIKI_REDIS_SERVER')]];
$wgMainCacheType = $wgSessionCacheType = 'redis';

$wgEnableUploads = true;
$wgUploadDirectory = '/var/lib/mediawiki/images';
// Every request looks for this file, which is among the uploads by default.
$wgReadOnlyFile = '/etc/mediawiki/read-only';
$wgHashedUploadDirectory = $wgCapitalLinks = false;
$wgGroupPermissions['*']['edit'] = $wgGroupPermissions['*']['createaccount'] = false;
$wgEnableEmail = false;
wfLoadSkin('Vector');
