import{a as o}from"./chunk-HYNROCLK.js";import"./chunk-5WTF6KWS.js";import"./chunk-RSXD3LAN.js";import"./chunk-FLANUGDH.js";export{o as completeProtection};
