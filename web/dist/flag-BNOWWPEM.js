import{Hb as o}from"./chunk-RSXD3LAN.js";import"./chunk-FLANUGDH.js";export{o as Flag};
