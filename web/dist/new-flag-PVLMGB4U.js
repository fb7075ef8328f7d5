import{a as o,b as r,c as m,d as p}from"./chunk-KDH2AXOL.js";import"./chunk-NFJPFV6E.js";import"./chunk-IFG3IE3F.js";export{o as createFlag,m as createTurnedOff,r as editNewFlag,p as newFlag};
