import{a as o,b as r,c as m,d as p}from"./chunk-PGU5PL72.js";import"./chunk-RSXD3LAN.js";import"./chunk-FLANUGDH.js";export{o as createFlag,m as createTurnedOff,r as editNewFlag,p as newFlag};
