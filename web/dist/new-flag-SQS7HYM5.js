import{a as o,b as r,c as m,d as p}from"./chunk-VAFEPCNO.js";import"./chunk-QCJTVIP5.js";import"./chunk-XMHA3LOW.js";export{o as createFlag,m as createTurnedOff,r as editNewFlag,p as newFlag};
