import{a as o,b as r,c as m,d as p}from"./chunk-46VV7RET.js";import"./chunk-CHIJHSOZ.js";import"./chunk-QZDF4TDV.js";export{o as createFlag,m as createTurnedOff,r as editNewFlag,p as newFlag};
