import{a as o,b as r,c as m,d as p}from"./chunk-V45WWNLT.js";import"./chunk-7XYBTFET.js";import"./chunk-WXGSYGWB.js";export{o as createFlag,m as createTurnedOff,r as editNewFlag,p as newFlag};
